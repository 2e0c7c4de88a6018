using System.Collections.Immutable;

namespace Kcore.Contracts;

public static class Omissions
{
    /// <summary>Returns the end of a sentence about a backup or a snapshot that leaves disks out. Empty if it has all.</summary>
    public static string Clause(ImmutableArray<string>? disks) => disks switch
    {
        null or [] => "",
        [var only] => $", without disk {only}",
        { } several => $", without the disks {string.Join(", ", several)}",
    };
}

using Kcore.Contracts;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>The name of a guest is also its name in the DNS, which ignores case.</summary>
internal static class GuestName
{
    /// <summary>True if two different names are the same in the DNS.</summary>
    public static bool IsSimilar(string one, string other) => one != other && string.Equals(one, other, StringComparison.OrdinalIgnoreCase);

    /// <summary>Refuses a valid <see cref="ObjectName"/> under which other programs would not find the guest.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static void CheckHostName(string name)
    {
        string? cause =
            name.All(char.IsAsciiDigit) ? "other programs read a number as an IPv4 address"
            : !(char.IsAsciiLetterOrDigit(name[0]) && char.IsAsciiLetterOrDigit(name[^1])) ? "a host name begins and ends with a letter or digit"
            : null;
        if (GuestPattern.OwnerOf(name).Length < name.Length)
        {
            throw Errors.Invalid(
                $"VM name '{name}' is reserved for a NIC of a VM '{GuestPattern.OwnerOf(name)}'", "another name is possible");
        }

        if (cause is not null)
        {
            throw Errors.Invalid(
                $"VM name '{name}' cannot be used as a host name: {cause}",
                Remedy.Declare("kctl create vm --help"), $"vm-{name.Trim('-', '_')} is possible");
        }
    }

    /// <summary>The error for a name that differs only in case from that of an existing guest.</summary>
    public static RefusedException Taken(string name, string existing, string where, Remedy next) => Errors.Exists(
        $"'{name}' differs only in case from '{existing}' {where}, and the DNS ignores case", next, "another name is possible");
}

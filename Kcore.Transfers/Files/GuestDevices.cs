using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Kcore.Contracts;
using Kcore.Transfers.Formats;

namespace Kcore.Transfers.Files;

/// <summary>Translates the names that a guest has for its devices into those of libguestfs. Pure.</summary>
/// <param name="All">The names of all disks that the VM had, the boot disk first.</param>
/// <param name="Stored">Those that the backup has. libguestfs calls them <c>/dev/sda</c>, <c>/dev/sdb</c> and so on.</param>
internal sealed partial record GuestDevices(ImmutableArray<string> All, ImmutableArray<string> Stored)
{
    private const int Letters = 26;
    private const string VirtioBlk = "virtio-blk";

    /// <summary>The tags of fstab(5), with their directories in <c>/dev/disk</c> and their keys in the output of blkid.</summary>
    private static readonly ImmutableArray<(string Tag, string Directory, string Key)> _tags =
    [
        ("UUID", "by-uuid", "UUID"), ("LABEL", "by-label", "LABEL"),
        ("PARTUUID", "by-partuuid", "PART_ENTRY_UUID"), ("PARTLABEL", "by-partlabel", "PART_ENTRY_NAME"),
    ];

    /// <summary>What blkid says about each file system.</summary>
    public ImmutableArray<(string Device, string Key, string Value)> Properties { get; init; } = [];

    /// <summary>The disks that the guest calls <c>/dev/sd*</c>. It calls the others <c>/dev/vd*</c>.</summary>
    public ImmutableArray<string> WithoutVirtioBlk { get; init; } = [];

    /// <summary>Returns the disks of a VM that are not on <c>virtio-blk</c>. Only Linux matters here.</summary>
    public static ImmutableArray<string> WithoutVirtioBlkIn(CreateVmRequest vm) => vm.Hardware?.Disks is { } imported
        ? [.. imported.Where(disk => disk.Controller != VirtioBlk).Select(disk => disk.Name)]
        : vm.Controller is null or VirtioBlk ? [] : [NbdClient.BootDisk];

    /// <summary>True for a name of which libguestfs only guesses the disk. It could mount another disk there.</summary>
    public static bool NamesDisk(string source) =>
        source.StartsWith("/dev/disk/by-id/virtio-", StringComparison.Ordinal) || ByLetter().IsMatch(source);

    /// <returns>Null if the backup lacks the device, or if the name has another form.</returns>
    public string? Find(string source)
    {
        Match letter = ByLetter().Match(source);
        if (letter.Success)
        {
            // The seed of cloud-init and the order of attachments shift the letters, so only "a" and a single data disk are sure.
            bool isScsi = source.StartsWith("/dev/sd", StringComparison.Ordinal);
            string[] alike = [.. All.Where(disk => WithoutVirtioBlk.Contains(disk) == isScsi)];
            bool isBoot = letter.Groups["letter"].Value == "a" && alike.Contains(All[0]);
            string? onlyDataDisk = alike.Where(disk => disk != All[0]).ToArray() is [var only] ? only : null;
            return DeviceOf(isBoot ? All[0] : onlyDataDisk, letter.Groups["part"].Value);
        }

        Match serial = BySerial().Match(source);
        if (serial.Success)
        {
            string disk = serial.Groups["disk"].Value, part = serial.Groups["part"].Value;
            return DeviceOf($"{disk}-part{part}", "") ?? DeviceOf(disk, part);
        }

        return _tags.Select(tag => FindByTag(source, tag)).FirstOrDefault(device => device is not null);
    }

    [GeneratedRegex("^/dev/[sv]d(?<letter>[a-z])(?<part>[0-9]*)$", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex ByLetter();

    [GeneratedRegex(
        "^/dev/disk/by-id/virtio-(?<disk>.+?)(-part(?<part>[0-9]+))?$", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 5000)]
    private static partial Regex BySerial();

    private static string LettersOf(int index) =>
        (index < Letters ? "" : LettersOf((index / Letters) - 1)) + (char)('a' + (index % Letters));

    private string? DeviceOf(string? disk, string partition)
    {
        int index = disk is null ? -1 : Stored.IndexOf(disk);
        return index < 0 ? null : $"/dev/sd{LettersOf(index)}{partition}";
    }

    private string? FindByTag(string source, (string Tag, string Directory, string Key) tag)
    {
        string[] prefixes = [$"{tag.Tag}=", $"/dev/disk/{tag.Directory}/"];
        string? value = prefixes.Where(prefix => source.StartsWith(prefix, StringComparison.Ordinal))
            .Select(prefix => source[prefix.Length..].Trim('"'))
            .FirstOrDefault();
        return Properties.FirstOrDefault(property => property.Key == tag.Key && property.Value == value).Device;
    }
}

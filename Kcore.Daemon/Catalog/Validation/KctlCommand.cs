using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Catalog.Validation;

/// <summary>
/// Writes a request as the command of kctl that sends it. An error can thus suggest a corrected command that keeps everything else that the user gave.
/// </summary>
internal static class KctlCommand
{
    /// <summary>The command that creates a network with this specification. Null if only a manifest can express it.</summary>
    /// <param name="targetNode">Name of the node that has the network. Null for an overlay on all nodes.</param>
    public static Remedy? Of(string name, NetworkSpec spec, string? targetNode)
    {
        CreateNetworkRequest request = NetworkRequest.Of(name, spec, targetNode);
        string? gateway = request.GatewayIp is null ? null : $"{request.GatewayIp}/{spec.PrefixLength}";
        return spec.NodeUplinks.Entries.IsEmpty ? Of(request with { GatewayIp = gateway, InternalNetmask = null }) : null;
    }

    /// <returns>Null if only a manifest can express the request.</returns>
    public static Remedy? Of(CreateNetworkRequest request)
    {
        // Leave out the flags that the type or another flag implies.
        bool isBridge = string.Equals(request.Type?.Trim(), "bridge", StringComparison.OrdinalIgnoreCase);
        CreateNetworkRequest needed = request with
        {
            EnableOutboundNat = request.EnableOutboundNat && isBridge,
            Ipv6 = string.IsNullOrWhiteSpace(request.Ipv6Prefix) ? request.Ipv6 : null,
        };
        List<string> words = ["kctl", "create", "network", request.Name];
        foreach (NetworkField row in NetworkField.All)
        {
            foreach (string value in row.WordsIn(needed))
            {
                if (row.Flag is null)
                {
                    return null;
                }

                words.AddRange(row.Kind == NetworkFieldKind.Switch ? [row.Flag] : Option(row.Flag, value));
            }
        }

        return Text(words);
    }

    /// <returns>Null if the command would need a file or other options than kctl has.</returns>
    public static Remedy? Of(CreateVmRequest request)
    {
        ImmutableArray<VmNicRequest> nics = request.Nics is { IsDefault: false } given ? given : [];
        return !HasFlags(request) || !HasFlags(nics) || !HasFlags(request.Disks ?? []) || !HasFlags(request.Isos ?? []) ? null : Text(
        [
            "kctl", "create", "vm", request.Name,
            .. nics.SelectMany(n => Option("--network", n.Network)),
            .. nics.SelectMany(n => Option("--ip", n.Ip)),
            .. nics.SelectMany(n => Option("--mac", n.MacAddress)),
            .. Flag("--allow-spoofing", nics.Any(n => n.AllowSpoofing == true)),
            .. nics.SelectMany(n => Option("--vlans", n.Vlans is null || nics.Length == 1 ? n.Vlans : $"{n.Network}={n.Vlans}")),
            .. (request.Disks ?? []).SelectMany(disk => Option("--image", disk.Image).AddRange(Option("--image-sha256", disk.Sha256))),
            .. (request.Isos ?? []).SelectMany(iso => Option("--iso", iso.Image)),
            .. (request.Isos ?? []).SelectMany(iso => Option("--iso-sha256", iso.Sha256)),
            .. VmField.All.SelectMany(row => Option(row.Flag, row.TextIn(request))),
            .. (request.SshKeys ?? []).SelectMany(key => Option("--ssh-key", key)),
            .. Flag("--stopped", "stopped".Equals(request.DesiredState?.Trim(), StringComparison.OrdinalIgnoreCase)),
            .. Flag("--protect", request.Protect == true && request.CopyOn is null),
            .. Option("--replica-on", request.CopyOn),
            .. Option("--target-node", request.TargetNode),
            .. Flag("--any-node", request.AnyNode),
            .. Option("--label", LabelText.Write(request.Labels)),
        ]);
    }

    /// <summary>Lists what flags can express, so that a new member prevents the command instead of being dropped from it.</summary>
    private static bool HasFlags(CreateVmRequest request) =>
        request is { Disks.Length: 1 } or { Disks: null } and ({ Isos: not null } or { Os: not null })
        && request with
        {
            Nics = null,
            Disks = null,
            Isos = null,
            SshKeys = null,
            Labels = null,
            StorageBackend = null,
            DesiredState = null,
            Protect = null,
            CopyOn = null,
            TargetNode = null,
            AnyNode = null,
        } == VmField.FillFrom(new CreateVmRequest { Name = request.Name }, request);

    /// <summary>With several NICs, --allow-spoofing is for all, and --vlans selects one by its network.</summary>
    private static bool HasFlags(ImmutableArray<VmNicRequest> nics) => nics.All(nic =>
        nic with { Network = null, Ip = null, MacAddress = null, AllowSpoofing = null, Vlans = null } == new VmNicRequest()
        && (nics.Length == 1 || nic is { Network: not null, Ip: null, MacAddress: null })
        && (nic.AllowSpoofing ?? false) == (nics[0].AllowSpoofing ?? false)
        && (nic.Vlans is null || nics.Count(other => other.Network == nic.Network) == 1));

    /// <summary>A command must not show the credentials of a URL. Digests belong to the images in their order.</summary>
    private static bool HasFlags(ImmutableArray<VmDiskRequest> images) => images.All(image =>
        image == new VmDiskRequest { Image = ShownUrl.Of(image.Image), Sha256 = images[0].Sha256 is null ? null : image.Sha256 });

    private static Remedy Text(IEnumerable<string> words) => Remedy.Declare(string.Join(' ', words.Select(w => ShellWord.Of(w.Trim()))));

    private static ImmutableArray<string> Option(string name, string? value) => string.IsNullOrWhiteSpace(value) ? [] : [name, value];

    private static ImmutableArray<string> Flag(string name, bool? isSet) => isSet == true ? [name] : [];
}

using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;

namespace Kcore.Ctl.Commands.Images;

/// <summary>The options for the CD drives of a VM, which <c>kctl create vm</c> and <c>kctl set vm</c> share.</summary>
internal static class IsoOptions
{
    public static Option<string[]> Files(string description) => new("--iso") { Description = description, HelpName = "ISO" };

    public static Option<string[]> Digests() => new("--iso-sha256", "--iso-digest")
    {
        Description = "a SHA-256 or SHA-512; required if --iso is a URL. Repeat the flag for the second one",
        HelpName = "DIGEST",
    };

    /// <returns>Null if no file was given.</returns>
    public static ImmutableArray<VmDiskRequest>? Read(Session session, ParseResult parsed, Option<string[]> files, Option<string[]> digests)
    {
        string[] isos = parsed.GetValue(files) ?? [], sha256 = parsed.GetValue(digests) ?? [];
        return sha256.Length > isos.Length
            ? throw CommandFailure.Invalid($"--iso-sha256 is given {sha256.Length} times for {isos.Length} ISO files", parsed.HelpCommand(), "the first --iso-sha256 is for the first --iso")
            : isos.Length == 0 ? null
            : [.. isos.Select((iso, i) => new VmDiskRequest { Image = UserFiles.Image(session, iso)!, Sha256 = sha256.ElementAtOrDefault(i) })];
    }

    /// <summary>
    /// Downloads ISO files to the node of a VM. The request that inserts them afterwards finds them by their digests, so it needs no time.
    /// </summary>
    public static ImmutableArray<VmDiskRequest> Pull(Session session, string vm, ImmutableArray<VmDiskRequest> isos)
    {
        string node = session.Client.GetVm(vm).Value.Summary.Node;
        string[] aliases = isos.All(iso => iso.Image!.Contains('/', StringComparison.Ordinal))
            ? []
            : [.. session.Client.ListImages(node).Value.Where(i => i.State == "Available").Select(i => i.Name)];

        // Operators may not pull, and need not for a file that the node has.
        bool IsRemote(string image) => image.Contains('/', StringComparison.Ordinal) || aliases.Contains(image, StringComparer.OrdinalIgnoreCase);
        return
        [
            .. isos.Select(iso => !IsRemote(iso.Image!) ? iso : iso with
            {
                Sha256 = LongRequest.Run(
                    session,
                    $"image {ShownUrl.Of(iso.Image)}",
                    ("what was downloaded is kept", Next: Remedy.ShowVm(vm)),
                    show => session.Client.PullImage(new PullImageRequest { Image = iso.Image!, Sha256 = iso.Sha256, TargetNode = node }, show)).Value.Sha256,
            }),
        ];
    }
}

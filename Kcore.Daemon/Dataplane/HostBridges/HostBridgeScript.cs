using System.Globalization;
using Kcore.Daemon.Programs;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>Runs host-bridge.sh, which describes its verbs. A cancelled call leaves the script running, so that no step ends in the middle.</summary>
/// <param name="directory">A directory that a reboot empties. postrm of the package looks for the script there.</param>
internal sealed class HostBridgeScript(string directory, UnitCommands commands)
{
    private const string Resource = "host-bridge.sh";

    /// <summary>Longer than all waits of one verb.</summary>
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(90);

    private readonly Lock _installing = new();
    private bool _isInstalled;

    private string Script => Path.Combine(directory, Resource);

    /// <summary>True from the start of a move until the bridge is deleted, or the host reboots.</summary>
    public bool IsMoved(string bridge) => File.Exists(FileOf(bridge, "card"));

    /// <summary>True while the address is on the card, although the bridge stays for the guests.</summary>
    public bool IsReleased(string bridge) => File.Exists(FileOf(bridge, "released"));

    /// <summary>True while the move is undone unless <see cref="KeepAsync"/> is called.</summary>
    public bool IsOnTrial(string bridge) => File.Exists(FileOf(bridge, "trial"));

    /// <summary>Records that a bridge belongs to a card.</summary>
    /// <param name="networkd">The configuration of systemd-networkd for the bridge.</param>
    public void Prepare(string bridge, string card, string? networkd)
    {
        Install();
        Directory.CreateDirectory(Path.Combine(directory, bridge));
        if (networkd is not null)
        {
            File.WriteAllText(FileOf(bridge, "bridge.network"), networkd);
        }

        File.WriteAllText(FileOf(bridge, "card"), card);
    }

    /// <exception cref="DataplaneException">The script failed. The same applies to the next three verbs.</exception>
    public async Task<CardUsers> InspectAsync(string bridge, string card, CancellationToken token) =>
        CardUsers.Parse(await OutputAsync(["inspect", bridge, card], token), card);

    /// <param name="device">The bridge or the card.</param>
    public async Task<HostNetworking> ShowAsync(string bridge, string card, string device, CancellationToken token) =>
        HostNetworking.Parse(await OutputAsync(["show", bridge, card, device], token), device);

    public Task FollowAsync(string bridge, string card, CancellationToken token) => OutputAsync(["follow", bridge, card], token);

    public Task ReleaseAsync(string bridge, string card, CancellationToken token) => OutputAsync(["release", bridge, card], token);

    /// <returns>The cause of a failure, or null. The same applies to the remaining verbs.</returns>
    public async Task<string?> MoveAsync(string bridge, string card, TimeSpan trial, CancellationToken token) =>
        (await RunAsync(["move", bridge, card, ((int)trial.TotalSeconds).ToString(CultureInfo.InvariantCulture)], token)).Failure;

    public async Task<string?> AwaitLeaseAsync(string bridge, string card, CancellationToken token) =>
        (await RunAsync(["leased", bridge, card], token)).Failure;

    public async Task<string?> KeepAsync(string bridge, string card, CancellationToken token) => (await RunAsync(["keep", bridge, card], token)).Failure;

    public async Task<string?> BackAsync(string bridge, string card, CancellationToken token) => (await RunAsync(["back", bridge, card], token)).Failure;

    private string FileOf(string bridge, string name) => Path.Combine(directory, bridge, name);

    private async Task<string> OutputAsync(string[] arguments, CancellationToken token)
    {
        (string output, string? failure) = await RunAsync(arguments, token);
        return failure is null ? output : throw new DataplaneException($"{Resource} {string.Join(' ', arguments)} failed: {failure}");
    }

    private async Task<(string Output, string? Failure)> RunAsync(string[] arguments, CancellationToken token)
    {
        Install();
        (string output, string? failure) = await commands.AskAsync("sh", [Script, .. arguments], CancellationToken.None, Limit)
            .WaitAsync(token);
        return (output, failure?.Replace("sh failed: ", "", StringComparison.Ordinal));
    }

    /// <summary>Replaces each file by a rename, because a shell may be reading the old one.</summary>
    private void Install()
    {
        using Lock.Scope one = _installing.EnterScope();
        if (_isInstalled && File.Exists(Script))
        {
            return;
        }

        Directory.CreateDirectory(directory);
        foreach (string name in new[] { "host-bridge-kernel.sh", "host-bridge-dhcp.sh", "host-bridge-networkd.sh", Resource })
        {
            using var source = new StreamReader(typeof(HostBridgeScript).Assembly.GetManifestResourceStream(name)!);
            DurableFile.WriteUnflushed(Path.Combine(directory, name), source.ReadToEnd());
        }

        _isInstalled = true;
    }
}

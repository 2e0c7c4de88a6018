using System.Globalization;
using Kcore.Daemon.Programs;

namespace Kcore.Daemon.Dataplane.HostBridges;

/// <summary>The program that configures a network card of the host.</summary>
internal enum CardClient
{
    /// <summary>No known program runs for the card. This is the case for a static address of ifupdown.</summary>
    None,
    Dhclient,
    Dhcpcd,
    Networkd,
    NetworkManager,
}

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

    /// <summary>True from the start of a move until the address is back on the card, or the host reboots.</summary>
    public bool IsMoved(string bridge) => File.Exists(FileOf(bridge, "card"));

    /// <summary>True while the move is undone unless <see cref="KeepAsync"/> is called.</summary>
    public bool IsOnTrial(string bridge) => File.Exists(FileOf(bridge, "trial"));

    /// <summary>Records that a bridge belongs to a card.</summary>
    /// <param name="networkd">The configuration of systemd-networkd for the bridge. The first one stays, because later the card is only a port.</param>
    public void Prepare(string bridge, string card, string? networkd)
    {
        Install();
        Directory.CreateDirectory(Path.Combine(directory, bridge));
        if (networkd is not null && !File.Exists(FileOf(bridge, "bridge.network")))
        {
            File.WriteAllText(FileOf(bridge, "bridge.network"), networkd);
        }

        File.WriteAllText(FileOf(bridge, "card"), card);
    }

    /// <exception cref="DataplaneException">The script failed.</exception>
    public async Task<CardClient> ClientAsync(string bridge, string card, CancellationToken token) =>
        await RunAsync(["client", bridge, card], token) is (var output, null) && Enum.TryParse(output.Trim(), ignoreCase: true, out CardClient client)
            ? client
            : throw new DataplaneException($"the program that configures {card} could not be determined");

    /// <returns>The cause of a failure, or null. The same applies to the other verbs.</returns>
    public async Task<string?> MoveAsync(string bridge, string card, TimeSpan? trial, CancellationToken token)
    {
        string[] seconds = trial is { } t ? [((int)t.TotalSeconds).ToString(CultureInfo.InvariantCulture)] : [];
        return (await RunAsync(["move", bridge, card, .. seconds], token)).Failure;
    }

    public async Task<string?> AwaitLeaseAsync(string bridge, string card, CancellationToken token) =>
        (await RunAsync(["leased", bridge, card], token)).Failure;

    public async Task<string?> KeepAsync(string bridge, string card, CancellationToken token) => (await RunAsync(["keep", bridge, card], token)).Failure;

    public async Task<string?> BackAsync(string bridge, string card, CancellationToken token) => (await RunAsync(["back", bridge, card], token)).Failure;

    private string FileOf(string bridge, string name) => Path.Combine(directory, bridge, name);

    private async Task<(string Output, string? Failure)> RunAsync(string[] arguments, CancellationToken token)
    {
        Install();
        (string output, string? failure) = await commands.AskAsync("sh", [Script, .. arguments], CancellationToken.None, Limit)
            .WaitAsync(token);
        return (output, failure?.Replace("sh failed: ", "", StringComparison.Ordinal));
    }

    /// <summary>Replaces the file by a rename, because a shell may be reading the old one.</summary>
    private void Install()
    {
        using Lock.Scope one = _installing.EnterScope();
        if (_isInstalled && File.Exists(Script))
        {
            return;
        }

        Directory.CreateDirectory(directory);
        using (Stream source = typeof(HostBridgeScript).Assembly.GetManifestResourceStream(Resource)!)
        using (FileStream target = File.Create(Script + ".new"))
        {
            source.CopyTo(target);
        }

        File.Move(Script + ".new", Script, overwrite: true);
        _isInstalled = true;
    }
}

using System.Collections.Immutable;
using System.Diagnostics;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Observed;
using Kcore.Daemon.Programs;
using Kcore.Netlink;
using Kcore.Netlink.Nftables;
using Kcore.Transfers.Programs;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>
/// Accesses nftables through the nft program, with one process for each call. The library behind it is not used directly, because it can crash its caller on
/// malformed input.
/// </summary>
internal sealed class NftProcess(HomeNamespace home, TimeProvider time, string program = "nft") : INftables
{
    /// <summary>
    /// The number of recent process ids to remember. They are needed after a process has ended, because notifications of its changes arrive later.
    /// </summary>
    private const int OwnKept = 32;

    // The list is immutable and replaced as a whole, because another thread reads it.
    private ImmutableList<int> _own = [];

    /// <summary>The timeout of one nft process, so that a process that hangs (for example on a kernel lock) does not block the data plane.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(10);

    /// <summary>How many processes this object has started.</summary>
    public int Starts { get; private set; }

    public async Task<NftTables?> ReadAsync(CancellationToken cancellationToken)
    {
        // List the families in parallel, because a repair waits for all. (nft 1.0.6 cannot list two tables in one call.)
        List<string> listings = [];
        foreach ((int code, string output, string error) in await Task.WhenAll(NftSkeleton.Families.Select(
            family => RunAsync(["-j", "list", "table", family, NftSkeleton.TableName], null, cancellationToken))))
        {
            if (code == 0)
            {
                listings.Add(output);
            }
            else if (!error.Contains("No such file or directory", StringComparison.Ordinal))
            {
                throw Failed(error, code);
            }
        }

        try
        {
            return NftListing.Read(listings);
        }
        catch (System.Text.Json.JsonException e)
        {
            throw new DataplaneException($"the output of nft cannot be parsed: {e.Message}", e);
        }
    }

    public async Task<ForeignRuleset> ReadForeignAsync(CancellationToken cancellationToken)
    {
        (int code, string output, string error) = await RunAsync(["-j", "-t", "list", "ruleset"], null, cancellationToken);
        if (code != 0)
        {
            throw Failed(error, code);
        }

        try
        {
            return ForeignRuleset.Read(output);
        }
        catch (System.Text.Json.JsonException e)
        {
            throw new DataplaneException($"the output of nft cannot be parsed: {e.Message}", e);
        }
    }

    /// <summary>True if this object recently started the process, so that its changes are those of this daemon.</summary>
    public bool IsOwn(int processId) => Volatile.Read(ref _own).Contains(processId);

    public async Task ReplaceAsync(NftTables? tables, NftTables? before, CancellationToken cancellationToken)
    {
        // The kernel refuses this if another program has changed the tables meanwhile. Then their state is unknown, and they are replaced completely.
        if (tables is not null && before is not null && NftText.Change(before, tables) is { } change
            && (await RunAsync(["-f", "-"], change, cancellationToken)).Code == 0)
        {
            return;
        }

        await ApplyAsync(NftText.Render(tables, before?.Counts), cancellationToken);
    }

    public Task ChangeAsync(
        IEnumerable<(string Set, string Element)> gone, IEnumerable<(string Set, string Element)> added, CancellationToken cancellationToken) =>
        ApplyAsync(NftText.Change(gone, added), cancellationToken);

    /// <summary>Lets nft translate a text of <see cref="NftText"/> into netlink messages, and adds them to the batch. Changes nothing in the kernel.</summary>
    /// <exception cref="DataplaneException">nft refused the text.</exception>
    /// <exception cref="NetlinkException">nft printed the messages in an unknown format.</exception>
    public async Task CompileAsync(string text, NftablesBatch batch, CancellationToken cancellationToken)
    {
        // nft prints the messages and then asks the kernel about them. If the tables are locked, the kernel refuses, and the exit code is 1.
        (int code, string output, string error) = await RunAsync(["--check", "--debug=mnl", "-f", "-"], text, cancellationToken);
        if (code is not (0 or 1) || !batch.AddTrace(output))
        {
            throw code == 0 ? new NetlinkException("understand the output of nft", new NetlinkError(Errno.EBADMSG)) : Failed(error, code);
        }
    }

    /// <summary>Applies a text of <see cref="NftText"/> in one transaction.</summary>
    /// <exception cref="DataplaneException">The kernel refused the transaction and changed nothing.</exception>
    public async Task ApplyAsync(string text, CancellationToken cancellationToken)
    {
        (int code, _, string error) = await RunAsync(["-f", "-"], text, cancellationToken);
        if (code != 0)
        {
            throw Failed(error, code);
        }
    }

    private static DataplaneException Failed(string error, int code) =>
        new($"nft failed with exit code {code}: {error.Trim().Split('\n')[0]}");

    private async Task<(int Code, string Output, string Error)> RunAsync(
        string[] arguments, string? input, CancellationToken cancellationToken)
    {
        try
        {
            ProgramRun run = new(program, arguments, _timeout, time) { Input = input ?? "", Start = Start };
            (ProgramEnd end, string output) = await run.ReadAsync(cancellationToken);
            return (end.Code, output, end.Error);
        }
        catch (IOException e)
        {
            throw new DataplaneException(e.Message, e);
        }
    }

    private void Start(Process process)
    {
        home.Run(() => ProgramPath.Start(process));
        Starts++;
        Volatile.Write(ref _own, _own.Count < OwnKept ? _own.Add(process.Id) : _own.RemoveAt(0).Add(process.Id));
    }
}

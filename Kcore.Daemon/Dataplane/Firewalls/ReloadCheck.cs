using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Dataplane.Firewalls;

/// <summary>Warns about lines in the host's nftables.conf that do harm at the next reload of the firewall.</summary>
internal sealed class ReloadCheck(DataplaneLoop kernel, TimeProvider time, ILogger logger) : HostReconciler("the files of nftables.service", time, logger)
{
    private static readonly TimeSpan _pace = TimeSpan.FromSeconds(15);

    private readonly NftablesService _service = new(root: "");
    private volatile IReadOnlyList<(string Path, NftablesFile File)> _files = [];

    public override IEnumerable<Finding> Findings => [.. base.Findings, .. Of(_files, kernel.Locking)];

    internal static IEnumerable<Finding> Of(IReadOnlyList<(string Path, NftablesFile File)> files, Locking locking)
    {
        string[] own = [.. NftSkeleton.Families.Select(family => $"{family} {NftSkeleton.TableName}")];
        if (locking == Locking.On)
        {
            return from file in files
                   from table in file.File.Tables
                   where own.Contains(table.Table)
                   select Warning(
                       file.Path,
                       table.Line,
                       $"nftables refuses this file, because only kcored may change the table {table.Table}. Delete the table there. "
                           + "Until then, nftables.service skips it, unless you have changed the commands of this service");
        }

        string[] tables = [.. files.SelectMany(f => f.File.Tables).Select(t => t.Table).Distinct().Except(own)];
        string remedy = tables.Length == 0 ? "Delete this line" : $"Write instead: {string.Join("; ", tables.Select(t => $"table {t}; delete table {t}"))}";
        string cause = locking switch
        {
            Locking.Off => "lockTables is false",
            Locking.UnknownNft => "kcored cannot lock them with this version of nft",
            _ => "a kernel before 6.9 cannot keep them",
        };
        return from file in files
               from line in file.File.Flushes
               where locking != Locking.Unknown
               select Warning(
                   file.Path,
                   line,
                   $"'flush ruleset' removes Kcore's rules at each reload of the firewall, because {cause}. For a moment, firewall groups are open and "
                       + $"connections of guests end. Reload nftables.service, because a restart always flushes. {remedy}");
    }

    protected override Task CheckAsync(Watch read, CancellationToken token)
    {
        _files = _service.Read();
        read.Within(_pace);
        return Task.CompletedTask;
    }

    private static Finding Warning(string path, int line, string text) =>
        FindingKinds.FirewallReload.For($"{path}:{line}", $"the file {path}, line {line}: {text}");
}

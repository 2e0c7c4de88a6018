using static Kcore.Contracts.Remedy;

namespace Kcore.Contracts;

/// <summary>Versions up to 0.2.0 send causes and remedies only as text. This class reads them as data.</summary>
public static class ReleasedTexts
{
    private static readonly Remedy[] Constant =
    [
        ShowStatus, RunChecks, ShowVoters, ShowEvents, ShowUsage, ShowNodeUsage, ListVms, ListNodes, ListVersions, ListNetworks,
        ListAllNetworks, ListNetworksWide, ListNics, ListNicsWide, ListGroups, ListDisks, ListImages, ListImagesWide, ListSchedules,
        ListSchedules with { Command = "kctl get backups" }, ListTasks, ListAlerts, ListUsers, ListTokens, AddNode, RetryBridge,
        FinalizeRecovery, ServeHttps,
    ];

    private static readonly Func<string, Remedy>[] WithName =
    [
        ShowVm, ShowState, ShowNode, ShowNetwork, ShowGroup, ShowSchedule, ListVmsOn, ListNicsOn, ListAddresses, ListDisksOf,
        ListSnapshots, OpenConsole, OpenVnc, FailOver, Start, Stop, Restart, Eject, StartAtOnce, EnableDhcp, Reclaim, EndMaintenance,
        MigrateBack, MigrateAway, SetPathMtu, RenewToken, Unprotect,
    ];

    private static readonly Func<string, string, Remedy>[] WithTwoNames =
        [ShowNic, Restore, Migrate, MigrateOffline, DetachDisk, AttachNic, SetMachine];

    private static readonly ILookup<string, Func<string, string, Remedy>> ByVerb = WithName
        .Select(make => new Func<string, string, Remedy>((name, _) => make(name))).Concat(WithTwoNames)
        .ToLookup(make => VerbOf(make("a", "b").Command), StringComparer.Ordinal);

    /// <summary>Finds the remedy that is written exactly as a command. Any other command gets no button.</summary>
    public static Remedy RemedyOf(string command)
    {
        string[] words = command.Split(' '), names = [.. words.Skip(3).Where(word => !word.StartsWith('-')).Take(2)];
        IEnumerable<Remedy> candidates =
            Constant.Concat(from make in ByVerb[VerbOf(command)] from name in names select make(name, names[^1]));
        return candidates.FirstOrDefault(remedy => remedy.Command == command) ?? words switch
        {
            ["kctl", "create", ..] or [[.., ':'], ..] => Declare(command),
            ["kctl", "set" or "failover", "vm", ..] or ["kctl", "cluster", "set", ..] => Run(command).Anywhere(),
            ["kctl", "publish", var rule, "--network", var network] => Publish([rule], network),
            _ => Run(command),
        };
    }

    /// <summary>For the findings of builds that had no keys.</summary>
    public static bool IsDeathOf(string node, FindingInfo finding) => finding.Text == $"node {node} is dead";

    private static string VerbOf(string command) => string.Join(' ', command.Split(' ', 4).Take(3));
}

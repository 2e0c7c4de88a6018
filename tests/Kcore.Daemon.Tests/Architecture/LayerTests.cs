using Kcore.Daemon.Vms;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>The folders of four modules are layers with a fixed order. Only the lowest layers of Vms touch the host.</summary>
public sealed class LayerTests
{
    /// <summary>A layer may use those before it. The module's own folder has the name of the module.</summary>
    private static readonly Dictionary<string, string[]> BottomToTop = new(StringComparer.Ordinal)
    {
        ["Vms"] =
        [
            "Records", "Files", "Images", "Seed", "Disks", "Drivers", "Devices", "Requests", "Monitors", "Consoles", "Running", "Backups", "Snapshots",
            "Replication", "Migration", "HighAvailability", "Schedules", "Health", "Commands", "Vms",
        ],
        ["Peers"] = ["Forwarding", "Peers"],
        ["Operations"] =
        [
            "Health", "Timeline", "Usage", "Diagnosis", "Traces", "Placement", "Networks", "Alerts", "Keys", "Reports", "Departures",
            "Drains", "Metrics",
        ],
        ["Api"] = ["Web", "Access", "Endpoints", "Api"],
    };

    public static TheoryData<string> Modules => [.. BottomToTop.Keys];

    /// <summary>Types and members that only some layers or types may use. The analyzer for banned symbols knows only whole projects.</summary>
    public static TheoryData<string, string> BannedSymbols => new()
    {
        // Use Host instead, so that the simulation can replace the operating system. UnitPrograms belongs to another process.
        {
            "File Directory FileInfo DirectoryInfo DriveInfo FileStream RandomAccess FileSync FileStatus DirectorySync DurableFile DirectIo Socket Process "
                + "ImageProgram ProgramRun QemuImg UnitCommands "
                + "ServiceWatchdog SystemUser.Find RunningProcess.Find HomeNamespace.HasDevice HostMemory "
                + "BootTime HostBoot Stopwatch TimeProvider.get_System RandomNumberGenerator Guid.NewGuid",
            "Images Drivers Devices UnitPrograms DeviceFiles"
        },
        { "QmpMonitor.ExecuteAsync QmpMonitor.TryAsync QmpMonitor.UntilAsync QmpMonitor.ExportAsync", "Monitors" },

        // Commands call LocalVms, which checks the phase.
        {
            "VmTable.Change VmTable.ChangeEvenIfFull VmTable.Remove",
            "Records Running VmRollback VmRelocation Migration OwnerSteps ReplicaSource ReplicaStore ReplicaIntake VmOwnership VmStandby"
        },
    };

    [Theory]
    [MemberData(nameof(Modules))]
    public void Every_layer_has_its_place_in_the_order(string module) => Assert.Equal(
        BottomToTop[module].Order(StringComparer.Ordinal), TypesOf(module).Select(type => LayerOf(module, type.Namespace)).Distinct().Order(StringComparer.Ordinal));

    [Theory]
    [MemberData(nameof(Modules))]
    public void Code_uses_only_layers_below_its_own(string module) => Assert.Empty(
        from type in TypesOf(module)
        from used in TypeReferences.Of(type)
        where IsAbove(module, used.Namespace, type.Namespace)
        select $"{type.FullName} uses {used.Name}");

    // The compiled code does not show where a constant comes from.
    [Theory]
    [MemberData(nameof(Modules))]
    public void Sources_import_only_layers_below_their_own(string module) => Assert.Empty(
        from path in Repository.Sources($"Kcore.Daemon/{module}")
        from line in Repository.Read(path).Split('\n')
        where line.Split(' ', ';') is ["using", var import, ""] && IsAbove(module, import, Path.GetDirectoryName(path)!.Replace('/', '.'))
        select $"{path}: {line}");

    [Theory]
    [MemberData(nameof(BannedSymbols))]
    public void Banned_symbols_stay_in_their_places(string symbols, string places)
    {
        HashSet<string?> banned = [.. symbols.Split(' ')], allowed = [.. places.Split(' ')];
        ILookup<bool, string> usesByPermission = (
            from type in TypesOf("Vms")
            from member in TypeReferences.MembersOf(type)
            let name = $"{member.DeclaringType?.Name}.{member.Name}"
            where banned.Contains(name) || banned.Contains(member.DeclaringType?.Name)
            let outer = type.FullName!.Split('+')[0].Split('.')[^1]
            select (IsAllowed: allowed.Overlaps([outer, LayerOf("Vms", type.Namespace)]), Text: $"{outer}: {name}"))
            .ToLookup(use => use.IsAllowed, use => use.Text);

        Assert.Empty(usesByPermission[false]);
        Assert.NotEmpty(usesByPermission[true]);
    }

    private static IEnumerable<Type> TypesOf(string module) => typeof(VmLoop).Assembly.GetTypes().Where(type => LayerOf(module, type.Namespace) is not null);

    private static bool IsAbove(string module, string? used, string? user) =>
        Array.IndexOf(BottomToTop[module], LayerOf(module, used)) > Array.IndexOf(BottomToTop[module], LayerOf(module, user));

    private static string? LayerOf(string module, string? name) =>
        name?.StartsWith($"Kcore.Daemon.{module}", StringComparison.Ordinal) == true ? name.Split('.')[^1] : null;
}

using Kcore.Daemon.Vms;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>The folders of the rooms Vms and Api are floors with a fixed order. Only the lowest floors of Vms touch the host.</summary>
public sealed class FloorTests
{
    /// <summary>A floor may use those before it. The last one is the room's own folder.</summary>
    private static readonly Dictionary<string, string[]> BottomToTop = new(StringComparer.Ordinal)
    {
        ["Vms"] =
        [
            "Records", "Files", "Images", "Seed", "Disks", "Drivers", "Devices", "Requests", "Monitors", "Consoles", "Running", "Backups", "Snapshots",
            "Copies", "Moves", "Protection", "Schedules", "Vms",
        ],
        ["Api"] =
        [
            "Accounts", "Requests", "Forwarding", "Peers", "Findings", "Timeline", "Usage", "Diagnosis", "Traces", "Placement", "Networks",
            "Alerts", "Web", "Reports", "Departures", "Drains",
            "Metrics", "Access", "Endpoints", "Api",
        ],
    };

    public static TheoryData<string> Rooms => [.. BottomToTop.Keys];

    /// <summary>Types and members that only some floors or types may use. The analyzer for banned symbols knows only whole projects.</summary>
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
            "Records Running VmRollback VmRelocation Moves OwnerSteps ReplicaSource ReplicaStore ReplicaIntake VmOwnership VmStandby"
        },
    };

    [Theory]
    [MemberData(nameof(Rooms))]
    public void Every_floor_has_its_place_in_the_order(string room) => Assert.Equal(
        BottomToTop[room].Order(StringComparer.Ordinal), TypesOf(room).Select(type => FloorOf(room, type.Namespace)).Distinct().Order(StringComparer.Ordinal));

    [Theory]
    [MemberData(nameof(Rooms))]
    public void Code_uses_only_floors_below_its_own(string room) => Assert.Empty(
        from type in TypesOf(room)
        from used in TypeReferences.Of(type)
        where IsAbove(room, used.Namespace, type.Namespace)
        select $"{type.FullName} uses {used.Name}");

    // The compiled code does not show where a constant comes from.
    [Theory]
    [MemberData(nameof(Rooms))]
    public void Sources_import_only_floors_below_their_own(string room) => Assert.Empty(
        from path in Repository.Sources($"Kcore.Daemon/{room}")
        from line in Repository.Read(path).Split('\n')
        where line.Split(' ', ';') is ["using", var import, ""] && IsAbove(room, import, Path.GetDirectoryName(path)!.Replace('/', '.'))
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
            select (IsAllowed: allowed.Overlaps([outer, FloorOf("Vms", type.Namespace)]), Text: $"{outer}: {name}"))
            .ToLookup(use => use.IsAllowed, use => use.Text);

        Assert.Empty(usesByPermission[false]);
        Assert.NotEmpty(usesByPermission[true]);
    }

    private static IEnumerable<Type> TypesOf(string room) => typeof(VmLoop).Assembly.GetTypes().Where(type => FloorOf(room, type.Namespace) is not null);

    private static bool IsAbove(string room, string? used, string? user) =>
        Array.IndexOf(BottomToTop[room], FloorOf(room, used)) > Array.IndexOf(BottomToTop[room], FloorOf(room, user));

    private static string? FloorOf(string room, string? name) =>
        name?.StartsWith($"Kcore.Daemon.{room}", StringComparison.Ordinal) == true ? name.Split('.')[^1] : null;
}

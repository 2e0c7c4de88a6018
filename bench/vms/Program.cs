using Kcore.Bench.Vms;
using Kcore.TestKit;

// Compares virtual machines with the same hypervisor started manually. Without a word, it runs all measurements. 'faults'
// measures nothing: it checks moves of a running VM while something fails, for about ten minutes. 'protect' cuts the power of
// the node of a protected VM, and of all nodes, again and again. 'writes' measures how fast a protected disk is written.
// 'install' installs Debian from an ISO file on the screen of a VM.
// 'storm' mixes all commands with faults and power cuts, and checks that no flushed write is lost. 'big' measures copies of disks with much data.
// 'everyday' repeats ordinary work, and fails if the memory, descriptors, threads, processes or files of a node keep growing.
// 'storage' measures snapshots and clones on XFS, and the move of a disk to another storage.
if (args is ["faults"])
{
    return await Faults.RunAsync() == 0 ? 0 : 1;
}

if (args is ["install"])
{
    await Installation.RunAsync();
    return 0;
}

var options = ProgramArguments.Read(args, "Measures and checks VMs. 'faults' and 'install' take no other arguments.", line => (
    Parts: line.Parts(
        "create, traffic, moves, backups and memory (default); or one of protect, writes, storm, everyday, import and upload; "
            + "or storage with any of snapshot and moves; "
            + "or big with any of backups, snapshot, moves, protection, restart, offsite, memory and empty",
        "create", "traffic", "moves", "backups", "memory", "protect", "writes", "storm", "everyday", "import", "upload",
        "storage", "big", "snapshot", "protection", "restart", "offsite", "empty"),
    Rounds: line.Number("--rounds", args.Contains("writes") ? 3 : 10, "create, traffic, moves, writes: rounds"),
    Vms: line.Number("--vms", 20, "memory: number of VMs"),
    Backups: line.Number("--backups", 50, "backups: their number"),
    Minutes: line.Number("--minutes", 60, "storm, everyday: the duration"),
    Seed: line.Number("--seed", 1, "storm, everyday: the seed"),
    Gibibytes: line.Number("--gibibytes", 4, "big, storage, import, upload: size of the data"),
    Seconds: line.Number("--seconds", 3, "writes: duration of each measurement"),
    FlushMilliseconds: line.Number("--flush-ms", 0, "writes: time that each flush of a drive takes", least: 0),
    Megabits: line.Number("--megabits", 0, "big: speed of the LAN per second, or 0 for no limit", least: 0),
    Lans: line.Number("--lans", 1, "protect: clusters that share the power cuts"),
    Cuts: line.Number("--cuts", 50, "protect: power cuts of the VM's host, or 0", least: 0),
    SiteCuts: line.Number("--site-cuts", 20, "protect: power cuts of all hosts, or 0", least: 0),
    CostRounds: line.Number("--cost-rounds", 3, "protect: rounds that measure the cost, or 0", least: 0)));
List<string> words = options.Parts;

if (words.Contains("protect"))
{
    await (options.CostRounds > 0 ? ProtectionCosts.RunAsync(options.CostRounds) : Task.CompletedTask);
    return await new PowerCuts(options.Cuts, options.SiteCuts).RunAsync(options.Lans) ? 0 : 1;
}

if (words.Contains("writes"))
{
    return await Writes.RunAsync(options.Rounds, options.Seconds, options.FlushMilliseconds);
}

if (words.Contains("storm"))
{
    return await Storm.RunAsync(TimeSpan.FromMinutes(options.Minutes), options.Seed) ? 0 : 1;
}

if (words.Contains("everyday"))
{
    return await Everyday.RunAsync(TimeSpan.FromMinutes(options.Minutes), options.Seed) ? 0 : 1;
}

if (words.Contains("import"))
{
    await Import.RunAsync(options.Gibibytes);
    return 0;
}

if (words.Contains("upload"))
{
    await FileUpload.RunAsync(options.Gibibytes);
    return 0;
}

if (words.Remove("storage"))
{
    await Storage.RunAsync(words, options.Gibibytes);
    return 0;
}

if (words.Remove("big"))
{
    await using VmLab three = await VmLab.CreateAsync(nodes: 3);
    await (options.Megabits > 0 ? three.LimitAsync(options.Megabits) : Task.CompletedTask);
    await MemoryAsync(three, "after its start");
    int damaged = await new Big(three, options.Gibibytes).RunAsync([.. words.Where(word => word != "memory")]);
    await MemoryAsync(three, "after this work");
    return damaged == 0 ? 0 : 1;
}

await using VmLab lab = await VmLab.CreateAsync();
await MemoryAsync(lab, "after its start");
if (words.Count == 0 || words.Contains("create"))
{
    await Creation.RunAsync(lab, options.Rounds);
}

if (words.Count == 0 || words.Contains("traffic"))
{
    await Throughput.RunAsync(lab, options.Rounds);
}

int wrong = words.Count == 0 || words.Contains("moves") ? await Moves.RunAsync(lab, options.Rounds) : 0;
wrong += words.Count == 0 || words.Contains("backups") ? await Backups.RunAsync(lab, options.Backups) : 0;
await MemoryAsync(lab, "after this work");
if (words.Count == 0 || words.Contains("memory"))
{
    await Memory.RunAsync(lab, options.Vms);
}

return wrong == 0 ? 0 : 1;

Task MemoryAsync(VmLab of, string when) => words.Count == 0 || words.Contains("memory") ? Memory.PrintAsync(of, when) : Task.CompletedTask;

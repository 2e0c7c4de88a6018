using System.Globalization;
using Kcore.Bench.Vms;

// Compares virtual machines with the same hypervisor started manually. Without a word, it runs all measurements. 'faults'
// measures nothing: it checks moves of a running VM while something fails, for about ten minutes. 'protect' cuts the power of
// the node of a protected VM, and of all nodes, again and again. 'writes' measures how fast a protected disk is written.
// 'install' installs Debian from an ISO file on the screen of a VM.
// 'storm' mixes all commands with faults and power cuts, and checks that no flushed write is lost. 'big' measures copies of disks with much data.
if (args is ["faults"])
{
    return await Faults.RunAsync() == 0 ? 0 : 1;
}

if (args is ["install"])
{
    await Installation.RunAsync();
    return 0;
}

List<string> words = [];
Dictionary<string, int> numbers = new(StringComparer.Ordinal) { ["--rounds"] = 10, ["--vms"] = 20, ["--backups"] = 50, ["--minutes"] = 60, ["--seed"] = 1 };
(numbers["--gibibytes"], numbers["--seconds"], numbers["--lans"]) = (4, 3, 1);
(numbers["--cuts"], numbers["--site-cuts"], numbers["--cost-rounds"]) = (50, 20, 3);
numbers["--rounds"] = args.Contains("writes") ? 3 : numbers["--rounds"];
for (int i = 0; i < args.Length; i++)
{
    if (args[i] is "create" or "traffic" or "moves" or "backups" or "memory" or "storm" or "big" or "protection" or "empty" or "import" or "offsite"
        or "protect" or "writes" or "upload")
    {
        words.Add(args[i]);
    }
    else if (numbers.ContainsKey(args[i]) && i + 1 < args.Length && int.TryParse(args[i + 1], NumberStyles.None, CultureInfo.InvariantCulture, out int value)
        && (value > 0 || args[i] is "--cuts" or "--site-cuts" or "--cost-rounds"))
    {
        numbers[args[i++]] = value;
    }
    else
    {
        Console.Error.WriteLine("usage: vms [create] [traffic] [moves] [backups] [memory] [--rounds N] [--vms N] [--backups N], vms faults, or vms install");
        Console.Error.WriteLine("       vms protect [--cuts N] [--site-cuts N] [--cost-rounds N] [--lans N]    (0 skips a part)");
        Console.Error.WriteLine("       vms writes [--rounds N] [--seconds N]");
        Console.Error.WriteLine("       vms storm [--minutes N] [--seed N]");
        Console.Error.WriteLine("       vms big [backups] [moves] [protection] [offsite] [empty] [--gibibytes N]");
        Console.Error.WriteLine("       vms import [--gibibytes N]");
        Console.Error.WriteLine("       vms upload [--gibibytes N]");
        return 2;
    }
}

if (words.Contains("protect"))
{
    await (numbers["--cost-rounds"] > 0 ? ProtectionCosts.RunAsync(numbers["--cost-rounds"]) : Task.CompletedTask);
    return await new PowerCuts(numbers["--cuts"], numbers["--site-cuts"]).RunAsync(numbers["--lans"]) ? 0 : 1;
}

if (words.Contains("writes"))
{
    return await Writes.RunAsync(numbers["--rounds"], numbers["--seconds"]);
}

if (words.Contains("storm"))
{
    return await Storm.RunAsync(TimeSpan.FromMinutes(numbers["--minutes"]), numbers["--seed"]) ? 0 : 1;
}

if (words.Contains("import"))
{
    await Import.RunAsync(numbers["--gibibytes"]);
    return 0;
}

if (words.Contains("upload"))
{
    await FileUpload.RunAsync(numbers["--gibibytes"]);
    return 0;
}

if (words.Remove("big"))
{
    await using VmLab three = await VmLab.CreateAsync(nodes: 3);
    return await new Big(three, numbers["--gibibytes"]).RunAsync(words) == 0 ? 0 : 1;
}

await using VmLab lab = await VmLab.CreateAsync();
if (words.Count == 0 || words.Contains("create"))
{
    await Creation.RunAsync(lab, numbers["--rounds"]);
}

if (words.Count == 0 || words.Contains("traffic"))
{
    await Throughput.RunAsync(lab, numbers["--rounds"]);
}

int wrong = words.Count == 0 || words.Contains("moves") ? await Moves.RunAsync(lab, numbers["--rounds"]) : 0;
wrong += words.Count == 0 || words.Contains("backups") ? await Backups.RunAsync(lab, numbers["--backups"]) : 0;
if (words.Count == 0 || words.Contains("memory"))
{
    await Memory.RunAsync(lab, numbers["--vms"]);
}

return wrong == 0 ? 0 : 1;

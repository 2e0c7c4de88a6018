using Kcore.Bench.Dataplane;
using Kcore.TestKit;

// Compares the cost of the data plane with the limit of the kernel and with manual setups, and tests how kcored repairs
// damage. Without a word, it runs program and traffic.
var (words, rounds, isolated, beside, seconds, seed, only) = ProgramArguments.Read(args, "Measures the data plane.", line => (
    line.Parts("program and traffic (default), scale, growth, groups, chaos", "program", "traffic", "scale", "growth", "groups", "chaos"),
    line.Number("--rounds", 7, "Rounds of each measurement"),
    line.Flag("--isolated", "scale: use isolated networks"),
    line.Text("--beside", "scale, traffic: another kcored to compare with"),
    line.Number("--seconds", 600, "chaos: the duration"),
    line.Number("--seed", 1, "chaos: the seed"),
    line.Text("--only", "chaos: only this kind of damage") ?? ""));

if (words.Count == 0)
{
    words = ["program", "traffic"];
}

if (words.Contains("program"))
{
    await Programming.RunAsync(rounds);
}

if (words.Contains("traffic"))
{
    await Traffic.RunAsync(rounds, beside);
}

if (words.Contains("scale"))
{
    await Scale.RunAsync(Math.Min(rounds, 3), isolated, beside);
}

if (words.Contains("growth"))
{
    await Growth.RunAsync(rounds);
}

if (words.Contains("groups"))
{
    await Admission.RunAsync(rounds);
}

return words.Contains("chaos") ? await Chaos.RunAsync(TimeSpan.FromSeconds(seconds), seed, only) : 0;

using Kcore.TestKit;

namespace Kcore.Bench.Bystander;

internal sealed class Options(ProgramArguments line)
{
    /// <summary>Smaller clusters spread rumors in another way than <see cref="GossipSwarm"/> assumes.</summary>
    public int Nodes { get; } = line.Number("--nodes", 500, "Nodes, including the real one", least: 34, most: 500);

    public int Overlays { get; } = line.Number("--overlays", 50, "Overlays, each on all nodes", most: 100);

    public int Guests { get; } = line.Number("--guests", 5000, "Guests on the simulated nodes", most: 30_000);

    public int Rate { get; } = line.Number("--rate", 10, "Guests that start each second", most: 20);

    public bool Grows { get; } = line.Flag("--grow", "No guest ends. By default, one ends for each one that starts");

    public int Settle { get; } = line.Number("--settle", 60, "Seconds between the setup and the first measurement", least: 0);

    public int Seconds { get; } = line.Number("--seconds", 60, "Duration of each measurement", least: 5, most: 1800);
}

namespace Kcore.RealTests.Hosts;

/// <summary>Tests that do not use the shared hosts. They run after all others, so that the hosts of both never need memory at the same time.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class OwnHosts
{
    public const string Name = "Own hosts";
}

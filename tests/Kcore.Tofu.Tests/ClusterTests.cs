using Kcore.Client;
using Kcore.Contracts;
using Kcore.Tofu.Resources;

namespace Kcore.Tofu.Tests;

public sealed class ClusterTests
{
    private readonly Cluster _cluster = new(new SocketEndpoint("/nonexistent"), TimeProvider.System, CancellationToken.None);
    private int _attempts;

    [Fact]
    public void A_request_that_was_not_delivered_is_repeated() =>
        Assert.Equal("node-b", _cluster.Forwarded(_ => FailOnce(Problem.Undelivered("node node-b cannot be reached"))).Node);

    [Fact]
    public void A_request_whose_outcome_is_unknown_is_not_repeated() =>
        Assert.Throws<ProblemException>(() => _cluster.Forwarded(_ => FailOnce(ProblemException.WentAway().Problem)));

    private Reply<VersionInfo> FailOnce(Problem problem) => ++_attempts == 1
        ? throw new ProblemException(problem)
        : Reply.From(new VersionInfo("1", "node-b"), ApiJson.Default.VersionInfo);
}

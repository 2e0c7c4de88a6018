using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

public sealed class CloneVmTests
{
    [Theory]
    [InlineData("clone vm db new", """{"name":"new"}""")]
    [InlineData("clone vm db/before --as new --stopped --target-node b", """{"name":"new","snapshot":"before","stopped":true,"targetNode":"b"}""")]
    [InlineData("clone vm db new --cpus 4 --network lab", """{"name":"new","settings":{"name":"new","cpu":4,"nics":[{"network":"lab"}]}}""")]
    [InlineData("create vm new --from db -o json", """{"name":"new","targetNode":"node-a"}""")]
    [InlineData("create vm new --from db --target-node b --allow-spoofing -o json", """{"name":"new","targetNode":"b","allowSpoofing":true}""")]
    public void The_request_has_only_what_the_user_has_given(string line, string expected)
    {
        using var daemon = new FakeDaemon(
            request => Reply(request.StartsWith("POST", StringComparison.Ordinal) ? Samples.VmCreated : """{"node":"node-a"}"""));

        (ExitCode code, _, string error) = Kctl.Run(daemon.Path, line.Split(' '));

        Assert.True(code == ExitCode.Done, error);
        Assert.Equal(("POST /v1/vms/db/copy", expected), (daemon.Requests[^1], daemon.LastBody));
    }

    [Theory]
    [InlineData("clone vm db/before", "kctl clone vm db/before db-2")]
    [InlineData("clone vm db one --as two", "kctl clone vm db two")]
    [InlineData("create vm new --from db --any-node -o json", "kctl get nodes")]
    public void A_clone_needs_one_name_and_a_known_node(string line, string next)
    {
        (ExitCode code, _, string error) = Kctl.Run("/nowhere", line.Split(' '));

        Assert.Equal(ExitCode.Usage, code);
        Assert.Contains(next, error, StringComparison.Ordinal);
    }
}

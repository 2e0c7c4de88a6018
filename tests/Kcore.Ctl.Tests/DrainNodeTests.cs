using System.Text.Json.Nodes;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary><c>kctl node drain --move</c> against a daemon that runs the task.</summary>
public sealed class DrainNodeTests
{
    private const string Drained = """{"verb":"drained","kind":"Node","name":"node-a","node":"node-a","vms":["db","web"]}""";

    private const string WithTask = """{"verb":"drained","kind":"Node","name":"node-a","node":"node-a","task":"node-a-3fa2c1"}""";
    private const string Follow = "GET /v1/tasks/node-a-3fa2c1";

    [Fact]
    public void Without_move_the_released_output_stays_and_a_hint_names_the_flag()
    {
        (ExitCode code, string output, string error) = Kctl.Against(_ => Reply(Drained), "node", "drain");
        Assert.Equal(
            (ExitCode.Done,
            "drained Node 'node-a'\nVM 'db' is still on this node: kctl stop vm db; kctl move vm db --to NODE\nVM 'web' is still on this node: kctl stop vm web; kctl move vm web --to NODE\n",
            "This command moves them: kctl node drain node-a --move\n"),
            (code, output, error));
    }

    [Fact]
    public void The_command_follows_the_task_and_names_the_VMs_that_stay()
    {
        const string Left = """{"problem":{"code":"FailedPrecondition","message":"node node-a still has 1 of 2 VMs","details":["VM 'db': nat"]}}""";
        string? request = null;
        FakeDaemon? daemon = null;
        using (daemon = new FakeDaemon(line =>
        {
            request ??= daemon!.LastBody;
            return line == Follow ? Chunked(Step("db", 1), Step("web", 2), Moved(Vm("web", "node-b", "node-a")) + "\n", Left) : Reply(WithTask);
        }))
        {
            (ExitCode code, string output, string error) = Kctl.Run(daemon.Path, "node", "drain", "--move", "--timeout", "1m");
            Assert.Equal((ExitCode.Partial, "drained Node 'node-a'\nmoved VM 'web' on node node-b\n"), (code, output));
            Assert.Equal(
                """
                moving VM 'db' (1 of 2)
                moving VM 'web' (2 of 2)
                Error: FailedPrecondition: node node-a still has 1 of 2 VMs
                  VM 'db': nat

                """,
                error);
            Assert.Equal("""{"undo":false,"move":true,"timeoutSeconds":60}""", request);
        }
    }

    [Fact]
    public void JSON_has_the_receipts_of_all_moves()
    {
        using var daemon = new FakeDaemon(line => line == Follow ? Chunked(Step("other", 1), Moved(Vm("other", "node-a"))) : Reply(WithTask));
        (ExitCode code, string output, string error) = Kctl.Run(daemon.Path, "node", "drain", "node-a", "--undo", "--move", "-o", "json");
        Assert.Equal((ExitCode.Done, ""), (code, error));
        Assert.Equal("other", (string?)JsonNode.Parse(output)!["moved"]![0]!["vm"]!["name"]);
        Assert.Equal(["POST /v1/node/drain?targetNode=node-a", Follow], daemon.Requests);
    }

    [Fact]
    public void An_interrupted_command_says_that_the_moves_go_on()
    {
        using var kctl = new Kctl();
        using var daemon = new FakeDaemon(line =>
        {
            if (line == Follow)
            {
                kctl.Interrupt.Cancel();
            }

            return Reply(WithTask);
        });
        Assert.Equal(ExitCode.Interrupted, kctl.Invoke(daemon.Path, "node", "drain", "--move"));
        Assert.Equal("Error: Unavailable: interrupted; the moves go on\n  kctl cancel task node-a-3fa2c1 ends them\nNext: kctl get tasks\n", kctl.Error);
    }

    private static string Step(string vm, int number) => $$"""{"state":"moving VM '{{vm}}' ({{number}} of 2)"}""" + "\n";

    private static string Moved(string vm) => "{\"vm\":{\"verb\":\"moved\",\"vm\":" + vm + "}}";

    private static string Vm(string name, string node, string? from = null) =>
        $$"""{"id":"vm-00000001","name":"{{name}}","cpu":2,"memoryBytes":1,"diskBytes":1,"state":"Running","node":"{{node}}"{{(from is null ? "" : $",\"drainedFrom\":\"{from}\"")}}}""";
}

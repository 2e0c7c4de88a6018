using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>Each member of a request has an option, and a change sends the members that the user has not named.</summary>
public sealed class MemberOptionTests
{
    private const string ScheduleOptions = "nightly --to smb://me@nas/backup --at 02:30 --time-zone Asia/Tokyo --node node-b --vm db "
        + "--keep-daily 7 --keep-weekly 4 --keep-monthly 6 --keep-last 3 --limit 100M --check --boot --copy-to sftp:far:/srv "
        + "--copy-keep-days 30 --share-password-file - --password-file -";

    private const string GroupOptions = "db --member db-* --allow web:5432 --outgoing any:443";

    [Fact]
    public void Schedules() =>
        Assert.Empty(NotIn(Sent($"create schedule {ScheduleOptions}"), ApiJson.Default.CreateBackupRequest));

    [Fact]
    public void Firewall_groups() => Assert.Empty(NotIn(Sent($"create group {GroupOptions}"), ApiJson.Default.CreateGroupRequest));

    [Fact]
    public void Alerts() => Assert.Empty(NotIn(
        Sent("create alert ops --to https://chat.example.org --heartbeat https://ping.example.org --plain --format text"),
        ApiJson.Default.CreateAlertRequest));

    [Fact]
    public void Settings_of_the_cluster()
    {
        string[] commands =
        [
            "set cluster --https 8443 --url https://kcore.example.org --address 192.0.2.50 --link 10.99.0.0/24",
            "set cluster --mesh on", "set cluster --mesh-range auto", "set cluster --require-totp on",
            "cluster set encryption wireguard", "cluster set path-mtu 1420", "cluster set transit-range 172.30.0.0/18",
        ];

        Assert.Empty(NotIn([.. commands.SelectMany(command => Sent(command))], ApiJson.Default.ClusterSettingsRequest));
    }

    [Theory]
    [InlineData("schedule", ScheduleOptions, "nightly --at 02:30")]
    [InlineData("group", GroupOptions, "db --member db-1")]
    public void A_change_keeps_the_other_members(string noun, string options, string change)
    {
        JsonObject present = Sent($"create {noun} {options}")[^1];
        present.Remove("sharePassword");
        present.Remove("copySecret");

        JsonObject changed = Sent($"set {noun} {change}", present)[^1];

        Assert.All(present.Where(member => member.Key != "members"), member => Assert.Equal($"{member.Value}", $"{changed[member.Key]}"));
    }

    private static IEnumerable<string> NotIn(List<JsonObject> requests, JsonTypeInfo contract) =>
        contract.Properties.Select(member => member.Name).Where(name => requests.TrueForAll(request => request[name] is null));

    /// <summary>Returns the requests that change something.</summary>
    /// <param name="present">The spec of the only object of the daemon.</param>
    private static List<JsonObject> Sent(string command, JsonObject? present = null)
    {
        List<JsonObject> sent = [];
        FakeDaemon? daemon = null;
        using var kctl = new Kctl { Input = "secret\n" };
        using (daemon = new FakeDaemon(Answer))
        {
            kctl.Invoke(daemon.Path, command.Split(' '));
        }

        Assert.True(sent.Count > 0, kctl.Error);
        return sent;

        byte[] Answer(string request)
        {
            if (request.Contains("/test", StringComparison.Ordinal))
            {
                return Reply("""{"state":"Ready"}""");
            }

            if (request.StartsWith("POST", StringComparison.Ordinal))
            {
                sent.Add(JsonNode.Parse(daemon!.LastBody)!.AsObject());
                return Reply("""{"verb":"created","kind":"Any","name":"any","node":"node-a"}""");
            }

            return request.Contains(Routes.Status, StringComparison.Ordinal) ? Reply(Samples.Status()) : Reply(ListOf(present));
        }
    }

    private static string ListOf(JsonObject? spec) => spec is null
        ? "[]"
        : $$"""[{"name":"{{spec["name"]}}","nics":0,"state":"Ready","next":"2027-01-01T00:00:00Z","vms":[],"spec":{{spec}}}]""";
}

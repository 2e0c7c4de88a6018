using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.Transfers.Programs;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

public sealed class ScheduleCommandTests : IDisposable
{
    private const string Spec = """{"name":"nightly","to":"/mnt","at":"02:30","nodes":["node-b"],"copyTo":"sftp:far:/srv","copyKeepDays":30}""";

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("kcore-schedule-");
    private readonly FakeDaemon _daemon;
    private readonly List<JsonNode> _posted = [];

    /// <summary>The states of the only VM in the next answers. The last one stays.</summary>
    private Queue<string> _states = new(["Ready"]);
    private bool _refuses;

    public ScheduleCommandTests() => _daemon = new FakeDaemon(Answer);

    public void Dispose()
    {
        _daemon.Dispose();
        _root.Delete(recursive: true);
    }

    [Theory]
    [InlineData("schedule", "--at 01:00 --at 13:00,19:00", "at", "01:00,13:00,19:00")]
    [InlineData("schedule", "--every 8h", "at", "02:30,10:30,18:30")]
    [InlineData("schedule", "--every 12h --at 23:15", "at", "23:15,11:15")]
    [InlineData("backup", "--time-zone Asia/Tokyo", "timeZone", "Asia/Tokyo")]
    [InlineData("backups", "--keep-last 3", "keepLast", "3")]
    [InlineData("schedule", "--keep-last 3", "copyKeepDays", "30")]
    [InlineData("schedule", "--copy-keep-days 0", "copyKeepDays", null)]
    [InlineData("schedule", "--copy-to none", "copyTo", null)]
    [InlineData("schedule", "--copy-to none", "copyKeepDays", null)]
    [InlineData("schedule", "--password-file -", "copySecret", "horse\n")]
    public void An_option_changes_its_member_and_the_receipt_names_the_zone(string noun, string options, string member, string? expected)
    {
        (ExitCode code, string output, string error) = Run($"set {noun} nightly {options}");

        Assert.True(code == ExitCode.Done, error);
        Assert.Equal(expected, Assert.Single(_posted)[member]?.ToString());
        Assert.StartsWith("updated Schedule 'nightly' on node node-a\nIt runs at 02:30 (Europe/Berlin)", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("set schedule nightly --every 7h", "must divide a day")]
    [InlineData("set schedule nightly --every 15m", "at least 30m")]
    [InlineData("set schedule nightly --every 6h --at 01:00 --at 02:00", "one time of day")]
    [InlineData("set schedule nightly --copy-to none --copy-keep-days 3", "--copy-keep-days needs a repository")]
    [InlineData("create schedule new --to /mnt --copy-to sftp:far:/srv", "needs --password-file")]
    [InlineData("backup vm --schedule nightly --keep-daily 0", "--keep-daily needs --to")]
    [InlineData("backup vm --schedule nightly --new", "--new needs --to")]
    [InlineData("backup vm --schedule nightly --copy-to sftp:far:/srv", "--copy-to needs --to")]
    [InlineData("backup vm --schedule nightly --to /mnt", "exclude each other")]
    [InlineData("backup vm db --to /mnt --password-file -", "--password-file needs --copy-to")]
    public void An_option_that_cannot_be_obeyed_is_refused(string line, string reason)
    {
        (ExitCode code, _, string error) = Run(line);

        Assert.Equal(ExitCode.Usage, code);
        Assert.Contains(reason, error, StringComparison.Ordinal);
        Assert.Empty(_posted);
    }

    [Trait("Category", "long")]
    [Fact]
    public void A_node_of_the_schedule_opens_the_repository_after_the_dry_run()
    {
        Assert.SkipWhen(ProgramPath.Find("restic") is null, "needs restic (./dev setup installs it)");
        string repository = Path.Combine(_root.FullName, "far"), line = $"create schedule new --to {_root} --new --copy-to {repository} --password-file -";
        _refuses = true;
        Assert.NotEqual(ExitCode.Done, Run(line).Code);
        Assert.False(Directory.Exists(repository));

        _refuses = false;
        Assert.Equal(ExitCode.Done, Run(line).Code);
        Assert.Equal(ExitCode.PermissionDenied, Run(line, input: "donkey").Code);
        Assert.Single(_daemon.Requests, $"POST {Routes.Backups}");
    }

    [Theory]
    [InlineData("get schedules")]
    [InlineData("describe schedule nightly")]
    public void The_text_has_the_zone_and_the_copy_with_its_failure(string line)
    {
        string output = Run(line).Out;

        Assert.All(["Europe/Berlin", "sftp:far:/srv", "node-b: far is full"], part => Assert.Contains(part, output, StringComparison.Ordinal));
    }

    [Fact]
    public void The_status_has_the_ages_of_the_last_backup_and_the_last_copy()
    {
        using var kctl = new Kctl { Time = new(new DateTimeOffset(2027, 1, 4, 0, 0, 0, TimeSpan.Zero)) };
        JsonNode status = JsonNode.Parse(Samples.Status())!;
        status["schedules"] = JsonNode.Parse("""
            [{"name":"nightly","lastSuccess":"2027-01-03T21:00:00Z","hasCopy":true,"lastCopy":"2027-01-01T00:00:00Z"},{"name":"new","hasCopy":false}]
            """);
        using var daemon = new FakeDaemon(_ => Reply(status.ToJsonString()));

        kctl.Invoke(daemon.Path, "status");

        Assert.Contains("nightly: last backup 3h ago, last offsite copy 3d ago\n  new: no backup of all VMs yet\n", kctl.Out, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "Ready", 3, "kctl get tasks")]
    [InlineData(" --wait", "Ready", 1, "has made the backups")]
    [InlineData(" --wait", "Failed", 1, "Next: kctl describe schedule nightly")]
    public void A_run_of_a_schedule_is_followed_only_on_request(string option, string end, int statesLeft, string text)
    {
        _states = new(["Running", "Running", end]);

        (ExitCode code, string output, string error) = Run($"backup vm db --schedule nightly{option}");

        Assert.Equal((end == "Ready", statesLeft), (code == ExitCode.Done, _states.Count));
        Assert.Contains(text, output + error, StringComparison.Ordinal);
        Assert.Equal(option.Length > 0, error.Contains("reading disk0", StringComparison.Ordinal));
    }

    private (ExitCode Code, string Out, string Error) Run(string line, string input = "horse\n")
    {
        using var kctl = new Kctl { Input = input, IsTerminal = true };
        return (kctl.Invoke(_daemon.Path, line.Split(' ')), kctl.Out, kctl.Error);
    }

    private byte[] Answer(string request)
    {
        if (request.StartsWith("POST", StringComparison.Ordinal))
        {
            _posted.Add(JsonNode.Parse(_daemon.LastBody)!);
            return _refuses ? Reply(Samples.Problem("AlreadyExists"), 409) : Reply("""{"verb":"updated","kind":"Backup","name":"nightly","node":"node-a"}""");
        }

        return Reply(request.Split(' ')[1] switch
        {
            Routes.Status => Samples.Status(),
            Routes.Tasks => """
                {"tasks":[{"id":"t","kind":"backup","subject":"nightly","text":"","node":"node-b","state":"running","step":"reading disk0"}],"missing":[]}
                """,
            _ => $$$"""
                [{"name":"nightly","state":"Ready","next":"2027-01-01T00:00:00Z","timeZone":"Europe/Berlin","spec":{{{Spec}}},"vms":[
                  {"vm":"db","state":"{{{(_states.Count > 1 ? _states.Dequeue() : _states.Peek())}}}",
                   "copyFailure":{"node":"node-b","reason":"far is full"}}]}]
                """,
        });
    }
}

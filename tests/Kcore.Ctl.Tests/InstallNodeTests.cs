using System.Text;
using Kcore.Ctl.Tests.Upgrades;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary><c>kctl node install</c> on this host, and on another one by ssh.</summary>
public sealed class InstallNodeTests : IDisposable
{
    private const string Token = "kcore2-aaaaaab4xq";

    private readonly string _etc = Directory.CreateTempSubdirectory("etc").FullName;
    private readonly List<string> _calls = [];

    private string WitnessFile => Path.Combine(_etc, "systemd/system/kcored.service.d/witness.conf");

    [Fact]
    public void Another_host_gets_the_package_and_a_token_that_no_process_list_shows()
    {
        string package = Path.Combine(_etc, "kcore.deb");
        File.WriteAllText(package, "the package");
        using var daemon = new FakeDaemon(Answer);
        using Kctl kctl = Start();

        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--ssh", "root@node-b", "--package", package, "--disable-vxlan"));

        Assert.Equal(["GET /v1/status", "POST /v1/cluster/token?ttlSeconds=3600&uses=1"], daemon.Requests);
        Assert.Equal(4, _calls.Count);
        Assert.Equal(["root@node-b: identity<", "root@node-b: install<the package", "ssh -G -- root@node-b<"], _calls[..3]);
        Assert.Equal($"root@node-b: join --join 10.0.0.1 --disable-vxlan<{Token}\n", _calls[3]);
    }

    [Fact]
    public void The_daemon_calls_the_host_behind_an_alias_of_ssh()
    {
        using var daemon = new FakeDaemon(Answer);
        using Kctl kctl = Start("user root\nhostname 198.51.100.10\nport 22\n");

        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--ssh", "witness", "--join", "[2001:db8::1]:7000"));

        Assert.Contains("POST /v1/cluster/invitations", daemon.Requests);
        Assert.Contains(" --join [2001:db8::1]:7000<", _calls[^1], StringComparison.Ordinal);
    }

    [Fact]
    public void This_host_is_configured_and_joins()
    {
        using var daemon = new FakeDaemon(Answer);
        using Kctl kctl = Start();

        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--token", Token, "--join", "192.0.2.11", "--disable-vxlan"));

        Assert.Equal(["systemctl daemon-reload<", "systemctl restart kcored.service<"], _calls);
        Assert.True(File.Exists(Path.Combine(_etc, "kcore/disable-vxlan")));
        Assert.Equal("[Service]\nEnvironment=KCORE_CLUSTER__JOIN=192.0.2.11\n", File.ReadAllText(Path.Combine(_etc, "systemd/system/kcored.service.d/join.conf")));
        Assert.Contains("POST /v1/cluster/join", daemon.Requests);
        Assert.StartsWith("node node-a is in cluster ", kctl.Out, StringComparison.Ordinal);

        // Idempotent: nothing has changed, so the daemon is not restarted.
        _calls.Clear();
        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--join", "192.0.2.11", "--disable-vxlan"));
        Assert.Empty(_calls);
    }

    [Fact]
    public void A_witness_gets_the_package_without_a_hypervisor()
    {
        using var daemon = new FakeDaemon(Answer);
        using Kctl kctl = Start();

        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--ssh", "root@pi", "--witness"));

        Assert.EndsWith(" --no-install-recommends<the source and the key", _calls[2], StringComparison.Ordinal);
        Assert.Equal($"root@pi: join --join 10.0.0.1 --witness<{Token}\n", _calls[^1]);
    }

    [Fact]
    public void Without_a_package_a_host_gets_the_repository_and_the_highest_version_of_the_cluster()
    {
        using var daemon = new FakeDaemon(Answer);
        using Kctl kctl = Start();

        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--ssh", "root@node-c"));

        Assert.Equal([": repository<", "root@node-c: subscribe 0.10.0<the source and the key"], _calls[1..3]);
    }

    [Fact]
    public void The_site_is_checked_stored_and_passed_on()
    {
        string file = Path.Combine(_etc, "systemd/system/kcored.service.d/site.conf");
        using var daemon = new FakeDaemon(Answer);
        using Kctl kctl = Start();

        Assert.NotEqual(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--site", "main office"));
        Assert.False(File.Exists(file));
        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--site", "main"));
        Assert.Equal("[Service]\nEnvironment=KCORE_NODE__SITE=main\n", File.ReadAllText(file));
        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--site", ""));
        Assert.False(File.Exists(file));
        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--ssh", "root@pi", "--site", "branch"));
        Assert.EndsWith($" --site branch<{Token}\n", _calls[^1], StringComparison.Ordinal);
    }

    [Fact]
    public void A_witness_keeps_its_role_until_the_flag_ends_it()
    {
        string witness = Samples.Status().Replace("\"alive\"", "\"alive\",\"witness\":true", StringComparison.Ordinal);
        using var daemon = new FakeDaemon(_ => Reply(File.Exists(WitnessFile) ? witness : Samples.Status()));
        using Kctl kctl = Start();

        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--witness"));
        Assert.StartsWith("node node-a is a witness in cluster ", kctl.Out, StringComparison.Ordinal);
        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install"));
        Assert.Equal("[Service]\nEnvironment=KCORE_NODE__WITNESS=true\n", File.ReadAllText(WitnessFile));
        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--witness=no"));
        Assert.False(File.Exists(WitnessFile));
    }

    [Fact]
    public void A_node_with_guests_does_not_keep_the_setting_of_a_witness()
    {
        const string Findings = """{"findings":[{"check":"witness","severity":"warning","text":"it has VM db-01","node":"node-a"}],""";
        using var daemon = new FakeDaemon(_ => Reply(Findings + Samples.Status().TrimStart('{')));
        using Kctl kctl = Start();

        Assert.Equal(ExitCode.Refused, kctl.Invoke(daemon.Path, "node", "install", "--witness"));

        Assert.Contains("it has VM db-01", kctl.Error, StringComparison.Ordinal);
        Assert.False(File.Exists(WitnessFile));
    }

    [Theory]
    [InlineData("--join", "a;reboot")]
    [InlineData("--join", "")]
    [InlineData("--join", ",")]
    [InlineData("--join", "[fe80::1%eth0]")]
    [InlineData("--join", "node-a:65536")]
    [InlineData("--join", "0.0.0.0")]
    [InlineData("--ssh", "-oProxyCommand=reboot")]
    [InlineData("--package", "kcore.deb")]
    public void What_is_no_host_reaches_no_shell(params string[] words)
    {
        using Kctl kctl = Start();
        Assert.Equal(ExitCode.Usage, kctl.Invoke("/nowhere", ["node", "install", .. words]));
        Assert.Empty(_calls);
    }

    [Fact]
    public void A_failed_program_ends_the_command()
    {
        using var daemon = new FakeDaemon(Answer);
        using Kctl kctl = new() { OnRun = call => call.Program == "ssh" ? 255 : 0 };
        Assert.Equal(ExitCode.Refused, kctl.Invoke(daemon.Path, "node", "install", "--ssh", "node-b"));
        Assert.Contains("the installation failed on node-b, because ssh could not log in", kctl.Error, StringComparison.Ordinal);
        Assert.Contains("Next: ssh-copy-id ", kctl.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("left")]
    [InlineData("removed")]
    public void A_host_that_is_out_of_its_cluster_joins_with_a_token_and_is_refused_without_one(string phase)
    {
        bool hasToken = false;
        using var daemon = new FakeDaemon(line =>
        {
            hasToken |= line == "POST /v1/cluster/join";
            return hasToken ? Answer(line) : Reply(Samples.Status().Replace("\"member\"", $"\"{phase}\"", StringComparison.Ordinal));
        });
        using Kctl kctl = Start();

        Assert.Equal(ExitCode.Refused, kctl.Invoke(daemon.Path, "node", "install"));
        Assert.Contains("kctl node reset", kctl.Error, StringComparison.Ordinal);
        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--token", Token));
    }

    [Fact]
    public void A_host_that_has_just_joined_waits_for_the_other_members()
    {
        int asked = 0;
        using var daemon = new FakeDaemon(line => line != "GET /v1/status" ? Answer(line) : Reply(++asked < 4
            ? Samples.Status().Replace("bbbbbbbb22222222", "aaaaaaaa11111111", StringComparison.Ordinal)
            : Samples.Status().Replace("dead", "alive", StringComparison.Ordinal)));
        using Kctl kctl = Start();

        Assert.Equal(ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--token", Token));
        Assert.Equal("node node-a is in cluster c1, with node-bb\n", kctl.Out);
    }

    [Fact]
    public void The_former_files_return_if_the_daemon_does_not_start()
    {
        string joinFile = Path.Combine(Directory.CreateDirectory(Path.GetDirectoryName(WitnessFile)!).FullName, "join.conf");
        File.WriteAllText(joinFile, "as it was");
        List<string> startedWith = [];
        using Kctl kctl = new() { Etc = _etc, OnRun = call => call.Arguments[0] == "restart" ? Restart() : 0 };

        Assert.Equal(ExitCode.Refused, kctl.Invoke("/nowhere", "node", "install", "--join", "a, b", "--witness"));

        Assert.Equal(["[Service]\nEnvironment=KCORE_CLUSTER__JOIN=a,b\n", "as it was"], startedWith);
        Assert.Equal([joinFile], Directory.GetFiles(_etc, "*", SearchOption.AllDirectories));
        Assert.Contains("kcored runs with its former settings again", kctl.Error, StringComparison.Ordinal);

        int Restart()
        {
            startedWith.Add(File.ReadAllText(joinFile));
            return File.Exists(WitnessFile) ? 1 : 0;
        }
    }

    [Fact]
    public void No_file_stays_changed_if_another_cannot_be_written()
    {
        File.WriteAllText(Path.Combine(_etc, "systemd"), "not a directory");
        using Kctl kctl = Start();

        Assert.NotEqual(ExitCode.Done, kctl.Invoke("/nowhere", "node", "install", "--disable-vxlan", "--join", "a"));

        Assert.False(File.Exists(Path.Combine(_etc, "kcore/disable-vxlan")));
        Assert.Empty(_calls);
    }

    [Theory]
    [InlineData("name-taken", true, ExitCode.Refused)]
    [InlineData("behind-nat", true, ExitCode.Refused)]
    [InlineData("behind-nat", false, ExitCode.Done)]
    [InlineData("other", true, ExitCode.Done)]
    internal void Only_a_new_refusal_with_a_lasting_reason_ends_the_wait(string reason, bool isRepeated, ExitCode expected)
    {
        int asked = 0;
        using var daemon = new FakeDaemon(line => line == "GET /v1/status" && ++asked < 6 ? Reply(Refused()) : Answer(line));
        using Kctl kctl = Start();

        Assert.Equal(expected, kctl.Invoke(daemon.Path, "node", "install", "--token", Token));

        Assert.Equal(expected == ExitCode.Refused, kctl.Error.Contains("through node node-c: the cause", StringComparison.Ordinal));

        string Refused() =>
            $$"""{"joinRefusal":{"reason":"{{reason}}","text":"the cause","member":"node-c","""
            + $$""" "at":"2026-01-01T00:00:0{{(isRepeated ? asked : 0)}}Z"},"""
            + Samples.Status().TrimStart('{').Replace("\"member\"", "\"joining\"", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("name=node-bb\n", true)]
    [InlineData("name=node-bb\nnode=cccccccc33333333\n", true)]
    [InlineData("name=node-bb\nnode=bbbbbbbb22222222\n", false)]
    [InlineData("name=node-c\n", false)]
    public void A_name_of_another_node_is_refused_before_apt_runs(string identity, bool isRefused)
    {
        using var daemon = new FakeDaemon(Answer);
        using Kctl kctl = Start(identity);

        Assert.Equal(isRefused ? ExitCode.Refused : ExitCode.Done, kctl.Invoke(daemon.Path, "node", "install", "--ssh", "root@new"));

        Assert.Equal(isRefused, _calls is ["root@new: identity<"]);
        Assert.Equal(isRefused, kctl.Error.Contains("for good: kctl node remove node-bb", StringComparison.Ordinal));
    }

    public void Dispose() => Directory.Delete(_etc, recursive: true);

    private static byte[] Answer(string line) => line switch
    {
        "GET /v1/nodes" => Reply("""[{"name":"node-a","status":"alive","version":"0.9.0"},{"name":"node-b","status":"dead","version":"0.10.0"}]"""),
        "POST /v1/cluster/token?ttlSeconds=3600&uses=1" => Reply($$"""{"token":"{{Token}}"}"""),
        "POST /v1/cluster/invitations" => Reply("""{"verb":"invited","kind":"Host","name":"198.51.100.10:51820","node":"node-a"}"""),
        "POST /v1/cluster/join" => Reply($$"""{"verb":"joining","kind":"Cluster","name":"c1","node":"node-a"}"""),
        _ => Reply(Samples.Status()),
    };

    private Kctl Start(string output = "the source and the key") => new()
    {
        Etc = _etc,
        OnRun = call =>
        {
            using StreamReader input = new(call.Input!);
            string line = HostCall.Of(call) is { } host
                ? $"{host.Destination}: {string.Join(' ', host.Words)}"
                : $"{call.Program} {string.Join(' ', call.Arguments)}";
            _calls.Add($"{line}<{input.ReadToEnd()}");
            call.Output?.Write(Encoding.UTF8.GetBytes(output));
            return 0;
        },
    };
}

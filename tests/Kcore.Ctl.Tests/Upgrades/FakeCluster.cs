namespace Kcore.Ctl.Tests.Upgrades;

/// <summary>Runs kctl on node a, against three hosts. Node b has the protected VMs, each with 4 GiB of memory.</summary>
internal sealed class FakeCluster : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("upgrade").FullName;
    private readonly List<string> _done = [];
    private FakeDaemon? _daemon;
    private Action? _interrupt;

    public FakeCluster()
    {
        (A, B, C) = (new FakeHost("a", _done.Add), new FakeHost("b", _done.Add), new FakeHost("c", _done.Add));
        Directory.CreateDirectory(Path.Combine(_directory, "kcore"));
    }

    public FakeHost A { get; }

    public FakeHost B { get; }

    public FakeHost C { get; }

    public FakeHost[] Hosts => [A, B, C];

    public int VmCount { get; set; } = 1;

    public long FreeBytes { get; set; } = 8L << 30;

    public bool IsProtected { get; set; } = true;

    public string VoterState { get; set; } = "ok";

    /// <summary>The reason why the daemon refuses to migrate the VMs.</summary>
    public string? Refusal { get; set; }

    /// <summary>The dry run passes, and the migration itself fails.</summary>
    public bool IsTooBusy { get; set; }

    public bool HasTask { get; set; }

    public bool HasTransfer { get; set; }

    /// <summary>The only user who can log in. Any other than root has sudo without a password.</summary>
    public string User { get; set; } = "root";

    public Action? OnPause { get; set; }

    public Action? OnReboot { get; set; }

    /// <summary>The user presses Ctrl-C during this verb of <c>host.sh</c>.</summary>
    public string? InterruptedVerb { get; set; }

    private bool IsPinned => Refusal is not null || IsTooBusy;

    private string VmNode => B.IsDrained && !IsPinned ? "a" : "b";

    /// <summary>Writes a package file, and returns its path.</summary>
    /// <inheritdoc cref="FakeHost.Package"/>
    public bool CanRestart { get; set; } = true;

    public string Package(string version, string programs = "good", string level = "20")
    {
        string path = Path.Combine(_directory, $"{version}-{programs}.deb");
        File.WriteAllText(path, FakeHost.Package(version, programs, level));
        return path;
    }

    /// <summary>Runs <c>kctl cluster</c>, checks its exit code and its changes, and returns all that it has printed.</summary>
    public string Expect(ExitCode code, string done, params string[] words)
    {
        _done.Clear();
        using var daemon = new FakeDaemon(line => A.HasDaemon ? Answer(line.Split(' ')[1]) : []);
        _daemon = daemon;
        using var kctl = new Kctl { OnRun = Run, OnPause = () => OnPause?.Invoke(), Etc = _directory };
        _interrupt = kctl.Interrupt.Cancel;
        string[] timeout = Array.Exists(words, word => word == "--timeout") ? [] : ["--timeout", "20s"];
        ExitCode actual = kctl.Invoke(daemon.Path, ["cluster", .. words, .. timeout]);
        Assert.True(code == actual, $"{actual}: {kctl.Out}{kctl.Error}");
        Assert.Equal(done, string.Join(", ", _done));
        return kctl.Out + kctl.Error;
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private static string Refused(string message) => $$"""{"code":"FailedPrecondition","message":"{{message}}","details":["{{message}}"]}""";

    private int Run(ProgramCall call)
    {
        HostCall host = HostCall.Of(call)!;
        if (host.Destination?.StartsWith($"{User}@", StringComparison.Ordinal) == false)
        {
            return 255;
        }

        if (host.Words is ["access"])
        {
            call.Output!.Write("sudo=free\n"u8);
            return 0;
        }

        Assert.Equal(host.Destination is not null && User != "root", call.Arguments[^1].StartsWith("sudo -n ", StringComparison.Ordinal));
        (host.Words[0] == InterruptedVerb ? _interrupt : host.Words is ["reboot"] ? OnReboot : null)?.Invoke();
        return (Array.Find(Hosts, h => host.Destination == $"{User}@{h.Name}") ?? A).Run(host.Words, call);
    }

    private byte[] Answer(string path) => path.Split('/', '?', '=')[2..] switch
    {
        ["vms", _, "move", "dryRun", _] when Refusal is not null => FakeDaemon.Reply(Refused(Refusal), 409),
        ["vms", _, "restart", "dryRun", _] when !CanRestart => FakeDaemon.Reply(Refused("it could not start again"), 409),
        var words => FakeDaemon.Reply(BodyOf(words)),
    };

    private string BodyOf(string[] words) => words switch
    {
        ["version"] => """{"version":"1.0","node":"a"}""",
        ["status"] => Samples.Status().Replace("aaaaaaaa11111111", "a", StringComparison.Ordinal),
        ["cluster"] => Samples.Cluster.Replace("silent", VoterState, StringComparison.Ordinal).Replace("node-", "", StringComparison.Ordinal),
        ["nodes"] => $"[{string.Join(',', Hosts.Select(h => h.Json))}]",
        ["usage", ..] => $"{{\"nodes\":[{string.Join(',', Hosts.Select(h => $$"""{"node":"{{h.Name}}","memoryBytes":{{FreeBytes}}}"""))}]}}",
        ["vms"] => $"[{string.Join(',', Enumerable.Range(1, VmCount).Select(n => $"{{\"protected\":true,{Samples.Vm($"web-{n:00}", VmNode)[1..]}"))}]",
        ["vms", _] => $$"""{"copy":{"isComplete":{{(IsProtected ? "true" : "false")}}},""" + Samples.VmDetail[1..],
        ["vms", _, "move", "dryRun", _] => $$$"""{"vm":{"verb":"moved","vm":{{{Samples.Vm("web-01", "a")}}}}}""" + "\n",
        ["vms", _, "restart", "dryRun", _] => Samples.VmReceipt("would restart"),
        ["tasks"] => $$"""
            {"tasks":[{"id":"b-1","kind":"backup","subject":"nightly","text":"back up","node":"b","state":"{{(HasTask ? "running" : "done")}}"}],"missing":[]}
            """,
        ["tasks", _] => $$$"""{"problem":{{{Refused("VM 'web-01' is too busy")}}}}""" + "\n",
        ["transfers"] => HasTransfer ? """{"transfers":[{"vm":"web-01","direction":"read","node":"b"}],"missing":[]}""" : """{"transfers":[],"missing":[]}""",
        _ => Drain(Array.Find(Hosts, h => h.Name == words[^1]) ?? A),
    };

    private string Drain(FakeHost host)
    {
        bool wasDrained = host.IsDrained;
        host.IsDrained = !_daemon!.LastBody.Contains("\"undo\":true", StringComparison.Ordinal);
        _done.AddRange(host.IsDrained ? [$"drain {host.Name}"] : wasDrained ? [$"refill {host.Name}"] : []);
        string task = host == B && host.IsDrained && IsPinned ? ",\"task\":\"a-1\"" : "";
        return $$"""{"verb":"{{(host.IsDrained ? "drained" : "undrained")}}","kind":"Node","name":"{{host.Name}}","node":"a"{{task}}}""";
    }
}

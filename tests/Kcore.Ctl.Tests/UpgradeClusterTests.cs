using System.Text;

namespace Kcore.Ctl.Tests;

/// <summary>The command runs on node a, against three modelled hosts. The address of a host is its name.</summary>
public sealed class UpgradeClusterTests
{
    private readonly Host _a = new("a"), _b = new("b"), _c = new("c");
    private readonly List<string> _done = [];
    private string _network = "vxlan", _copy = "true", _voter = "ok", _vmNode = "b";
    private long _free = 8L << 30;
    private bool _moves = true;

    private Host[] Hosts => [_a, _b, _c];

    [Fact]
    public void The_own_host_comes_last_and_no_repetition_reboots_a_host_twice()
    {
        Expect(ExitCode.Partial, "install b, install c, install a, drain b, reboot b, refill b, drain c, reboot c, refill c, drain a, reboot a", "--reboot");
        Expect(ExitCode.Done, "refill a", "--reboot");
        Expect(ExitCode.Done, "", "--reboot");
    }

    [Fact]
    public void A_node_that_the_user_has_drained_stays_drained()
    {
        _c.IsDrained = true;
        Expect(ExitCode.Done, "install b, install c, install a");
        Expect(ExitCode.Partial, "drain b, reboot b, refill b, drain c, reboot c, drain a, reboot a", "--reboot");
    }

    [Fact]
    public void A_host_whose_VM_has_not_moved_is_not_rebooted_and_the_next_run_ends_its_drain()
    {
        _moves = false;
        Expect(ExitCode.TimedOut, "install b, install c, install a, drain b", "--reboot");
        Assert.StartsWith(
            "would drain node b\nwould reboot node b\nwould end the maintenance mode of node b\n",
            Expect(ExitCode.Done, "", "--reboot", "--dry-run"),
            StringComparison.Ordinal);
    }

    [Fact]
    public void Nothing_changes_while_a_check_fails()
    {
        _copy = "false";
        Refused(ExitCode.TimedOut, "VM 'web-01' is not protected");
        _voter = "behind";
        Refused(ExitCode.TimedOut, "voter c is behind");
        _free = 1L << 30;
        Refused(ExitCode.Refused, "of memory left");
        (_a.IsWitness, _c.IsDrained) = (true, true);
        Refused(ExitCode.Refused, "no other amd64 node takes VMs");
        _network = "nat";
        Refused(ExitCode.Refused, "is of type nat");
        _c.Architecture = "arm64";
        Refused(ExitCode.Usage, "node c needs a package for arm64");

        void Refused(ExitCode code, string text) => Assert.Contains(text, Expect(code, "", "--reboot"), StringComparison.Ordinal);
    }

    private string Expect(ExitCode code, string done, params string[] flags)
    {
        _done.Clear();
        using var daemon = new FakeDaemon(line => FakeDaemon.Reply(Answer(line.Split(' ')[1])));
        using var kctl = new Kctl { OnRun = Run };
        ExitCode actual = kctl.Invoke(daemon.Path, ["cluster", "upgrade", "--package", "/dev/null", "--timeout", "2s", .. flags]);
        Assert.True(code == actual, $"{actual}: {kctl.Error}");
        Assert.Equal(done, string.Join(", ", _done));
        return kctl.Out + kctl.Error;
    }

    private string Answer(string path) => path.Split('/', '?', '=')[2..] switch
    {
        ["status"] => Samples.Status().Replace("aaaaaaaa11111111", "a", StringComparison.Ordinal),
        ["cluster"] => Samples.Cluster.Replace("silent", _voter, StringComparison.Ordinal).Replace("node-", "", StringComparison.Ordinal),
        ["networks"] => Samples.Networks.Replace("vxlan", _network, StringComparison.Ordinal),
        ["nodes"] => $"[{string.Join(',', Hosts.Select(h => h.Json))}]",
        ["nodes", _] => $$"""
            {"summary":{{_a.Json}},"epoch":1,"incarnation":1,"gossipPort":1,"raftPort":2,"networks":[{"network":"private","state":"Ready"}],"warnings":[]}
            """,
        ["usage", ..] => $"{{\"nodes\":[{string.Join(',', Hosts.Select(h => $$"""{"node":"{{h.Name}}","memoryBytes":{{_free}}}"""))}]}}",
        ["vms"] => $"[{{\"protected\":true,{Samples.Vm("web-01", _vmNode)[1..]}]",
        ["vms", _] => $$"""{"copy":{"isComplete":{{_copy}}},""" + Samples.VmDetail[1..].Replace("node-a", _vmNode, StringComparison.Ordinal),
        var words => Drain(Hosts.Single(h => h.Name == words[^1])),
    };

    private string Drain(Host host)
    {
        host.IsDrained = host.Boots == 1;
        _done.Add($"{(host.IsDrained ? "drain" : "refill")} {host.Name}");
        _vmNode = _moves && _b.IsDrained ? "a" : "b";
        return Samples.Receipt;
    }

    private int Run(ProgramCall call)
    {
        Host host = Array.Find(Hosts, h => call.Arguments.Contains($"root@{h.Name}")) ?? _a;
        if (call.Output is { } output)
        {
            output.Write(Encoding.UTF8.GetBytes(
                call.Program == "dpkg-deb" ? "kcore 2.0 amd64" : $"{host.Architecture}\ninstalled {host.Version}\n{host.Boots}\nno\n{host.Mark}"));
        }
        else if (call.Arguments[^1].Contains("apt-get install", StringComparison.Ordinal))
        {
            host.Version = "2.0";
            _done.Add($"install {host.Name}");
        }
        else if (call.Arguments[^1].Contains("systemctl reboot", StringComparison.Ordinal))
        {
            host.Boots++;
            _done.Add($"reboot {host.Name}");
        }
        else
        {
            using var reader = new StreamReader(call.Input!);
            host.Mark = reader.ReadToEnd();
        }

        return 0;
    }

    private sealed class Host(string name)
    {
        public string Name => name;

        public string Architecture { get; set; } = "amd64";

        public string Version { get; set; } = "1.0";

        public string Mark { get; set; } = "";

        public int Boots { get; set; } = 1;

        public bool IsDrained { get; set; }

        public bool IsWitness { get; set; }

        public string Json => $$"""
            {"id":"{{name}}","name":"{{name}}","address":"{{name}}","status":"alive","role":"voter","version":"{{Version}}",
             "drained":{{(IsDrained ? "true" : "false")}},"witness":{{(IsWitness ? "true" : "false")}},"featureLevel":13}
            """;
    }
}

using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>The kctl commands for VMs: what they send to the daemon, what they print, and their exit codes.</summary>
public sealed class VmCommandTests : IDisposable
{
    private const string PublicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA4ZsNLBfVWUZxyzE/YKnXXZLDtpyBvtUU9jhRDBwS0D me@laptop";

    private readonly string _directory = Directory.CreateTempSubdirectory("kctl-vm").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public void The_command_of_the_documentation_creates_a_VM_and_prints_its_summary_068()
    {
        using var daemon = new FakeDaemon(_ => Chunked(
            """{"state":"Pulling","progress":{"what":"image ubuntu-24.04","doneBytes":432013312,"totalBytes":630194176}}""" + "\n", $"{Samples.VmCreated}\n"));
        (ExitCode code, string output, string error) = Kctl.Run(
            daemon.Path, "create", "vm", "web-01", "--network", "private", "--image", "ubuntu-24.04", "--cpus", "2", "--memory", "4096");
        Assert.Equal((ExitCode.Done, "Warning: no KVM\n"), (code, error));
        Assert.Equal(
            """
            created VM 'web-01' on node node-a
              ID:      vm-de45f78e
              Node:    node-a
              CPU:     2 cores
              Mem:     4.0 GiB
              Address: 10.250.0.3 (private)

            """,
            output);
        Assert.Equal(["POST /v1/vms"], daemon.Requests);
        Assert.Equal("""{"name":"web-01","cpu":2,"memoryBytes":4294967296,"nics":[{"network":"private"}],"disks":[{"image":"ubuntu-24.04"}]}""", daemon.LastBody);
    }

    [Fact]
    public void Several_VMs_are_stopped_and_a_failure_does_not_stop_the_others()
    {
        using var daemon = new FakeDaemon(request => request.Contains("gone", StringComparison.Ordinal) ? Reply(Samples.Problem("NotFound"), 404) : Reply(Samples.VmReceipt("stopped")));
        (ExitCode code, string output, string error) = Kctl.Run(daemon.Path, "stop", "gone", "web-01", "web-02");
        Assert.Equal((ExitCode.Partial, 2), (code, output.Split("stopped VM").Length - 1));
        Assert.Contains("VM 'gone': it is so", error, StringComparison.Ordinal);
        Assert.Equal(["POST /v1/vms/gone/stop", "POST /v1/vms/web-01/stop", "POST /v1/vms/web-02/stop"], daemon.Requests);
    }

    [Theory]
    [InlineData("")]
    [InlineData("?force=true", "--force")]
    [InlineData("?ownerIsOff=true", "--owner-is-off")]
    [InlineData("?force=true&ownerIsOff=true", "--force", "--owner-is-off")]
    public void A_failover_accepts_only_the_risks_that_the_user_names(string query, params string[] options)
    {
        using var daemon = new FakeDaemon(_ => Reply(Samples.VmReceipt("failed over")));
        (ExitCode code, string output, _) = Kctl.Run(daemon.Path, ["failover", "vm", "web-01", .. options]);
        Assert.Equal(ExitCode.Done, code);
        Assert.Contains("failed over VM", output, StringComparison.Ordinal);
        Assert.Equal([$"POST /v1/vms/web-01/failover{query}"], daemon.Requests);
    }

    [Fact]
    public void Ssh_gets_the_address_and_the_user_of_the_image()
    {
        using var daemon = new FakeDaemon(_ => Reply(Samples.VmDetail));
        ProgramCall? called = null;
        using var kctl = new Kctl { OnRun = call => (called = call) is null ? 1 : 3 };
        Assert.Equal(3, (int)kctl.Invoke(daemon.Path, "ssh", "web-01", "--", "uptime", "-p"));
        Assert.Equal("-l debian 10.250.0.3 -- uptime -p", string.Join(' ', called!.Arguments));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Ssh_uses_a_learnt_address_only_if_the_guest_answers(bool answers)
    {
        using var daemon = new FakeDaemon(line => Reply(line.EndsWith("/ping", StringComparison.Ordinal)
            ? Samples.VmPing(answers)
            : Samples.VmDetail.Replace("\"10.250.0.3/24\"", "null", StringComparison.Ordinal)));
        using var kctl = new Kctl { OnRun = _ => 0 };
        Assert.Equal(answers ? ExitCode.Done : ExitCode.Unavailable, kctl.Invoke(daemon.Path, "ssh", "web-01"));
    }

    [Fact]
    public void The_daemon_of_another_host_is_reached_through_ssh()
    {
        List<string> calls = [];
        using var kctl = new Kctl { Host = "ssh://root@node-a", OnRun = call => { calls.Add(string.Join(' ', call.Arguments)); return 0; } };
        Assert.Equal(ExitCode.NotReachable, kctl.Invoke("", "get", "vms"));
        Assert.Contains(":/run/kcore/kcored.sock ", calls[0], StringComparison.Ordinal);
        Assert.EndsWith("ssh://root@node-a", calls[0], StringComparison.Ordinal);
        Assert.StartsWith("-q -O exit", calls[1], StringComparison.Ordinal);

        // The guest is reached through the same host. The fake ssh connects the local socket with the daemon.
        using var daemon = new FakeDaemon(_ => Reply(Samples.VmDetail));
        using var guest = new Kctl
        {
            Host = "ssh://root@node-a/",
            OnRun = call =>
            {
                calls.Add(string.Join(' ', call.Arguments));
                if (call.Arguments.FirstOrDefault(a => a.EndsWith(":/run/kcore/kcored.sock", StringComparison.Ordinal)) is { } forwarded)
                {
                    File.CreateSymbolicLink(forwarded.Split(':')[0], daemon.Path);
                }

                return 0;
            },
        };
        Assert.Equal(ExitCode.Done, guest.Invoke("", "ssh", "web-01"));
        Assert.Equal("-J root@node-a -l debian 10.250.0.3 --", calls[^2]);

        using var wrong = new Kctl { Host = "ssh://-oProxyCommand=x" };
        Assert.Equal(ExitCode.Usage, wrong.Invoke("", "get", "vms"));
    }

    [Fact]
    public void Every_flag_reaches_the_daemon_062()
    {
        string key = WriteFile("key.pub", $"\ufeff# mine\r\n{PublicKey}\r\n\r\n");
        using var daemon = new FakeDaemon(_ => Chunked(Samples.VmCreated));
        Assert.Equal(ExitCode.Done, Kctl.Run(
            daemon.Path, "create", "vm", "a", "--image", "https://example.org/a.qcow2", "--image-sha256", "ab", "--cpu", "1", "--memory", "1 gib", "--disk", "20",
            "--network", "x", "--ip", "10.0.0.9", "--mac", "52:54:00:00:00:01", "--network", "y", "--ssh-key", key, "--ssh-key", PublicKey,
            "--target-node", "node-b", "--restart", "never", "--stopped", "--hypervisor", "qemu").Code);
        Assert.Equal(
            $$"""
            {"name":"a","cpu":1,"memoryBytes":1073741824,"storageSizeBytes":21474836480,"nics":[{"network":"x","macAddress":"52:54:00:00:00:01","ip":"10.0.0.9"},{"network":"y"}],
            "disks":[{"image":"https://example.org/a.qcow2","sha256":"ab"}],"sshKeys":["{{PublicKey}}","{{PublicKey}}"],"desiredState":"stopped","restart":"never","hypervisor":"qemu","targetNode":"node-b"}
            """.ReplaceLineEndings(""),
            daemon.LastBody);
    }

    [Theory]
    [InlineData("-----BEGIN OPENSSH PRIVATE KEY-----\nb3BlbnNzaC1rZXktdjEAAAAA\n-----END OPENSSH PRIVATE KEY-----\n", "is a private key; it was not sent anywhere")]
    [InlineData("PuTTY-User-Key-File-3: ssh-ed25519\nEncryption: none\n", "is a private key; it was not sent anywhere")]
    [InlineData("---- BEGIN SSH2 PUBLIC KEY ----\nAAAA\n---- END SSH2 PUBLIC KEY ----\n", "has the format of another SSH program")]
    [InlineData("ssh-ed25519 AAAA\n", "is not an SSH public key")]
    [InlineData("b3BlbnNzaC1rZXktdjEAAAAA\n", "is not an SSH public key")]
    [InlineData("", "is not an SSH public key")]
    [InlineData(PublicKey + PublicKey, "has several keys in one line")]
    public void What_is_no_public_key_is_never_sent_nor_shown(string content, string message)
    {
        using var daemon = new FakeDaemon(_ => Chunked(Samples.VmCreated));
        string path = WriteFile("id", content);
        (ExitCode code, _, string error) = Kctl.Run(daemon.Path, "create", "vm", "a", "--image", "debian-12", "--ssh-key", path);
        Assert.Equal(ExitCode.Usage, code);
        Assert.Contains($"--ssh-key {path} {message}", error, StringComparison.Ordinal);
        if (message.Contains("private", StringComparison.Ordinal))
        {
            Assert.Contains($"--ssh-key {path}.pub", error, StringComparison.Ordinal);
        }

        (_, _, error) = Kctl.Run(daemon.Path, "create", "vm", "a", "--image", "debian-12", "--ssh-key", content.Length == 0 ? "\n" : content);
        Assert.DoesNotContain("b3Blbn", error, StringComparison.Ordinal);
        Assert.Empty(daemon.Requests);
    }

    [Fact]
    public void User_data_is_read_by_the_user_and_gets_line_ends_that_a_guest_understands()
    {
        using var daemon = new FakeDaemon(_ => Chunked(Samples.VmCreated));
        Assert.Equal(ExitCode.Done, Kctl.Run(daemon.Path, "create", "vm", "a", "--image", "i", "--user-data", WriteFile("u", "\ufeff#!/bin/sh\r\ndate\r\n")).Code);
        Assert.Contains(""" "userData":"#!/bin/sh\ndate\n" """.Trim(), daemon.LastBody, StringComparison.Ordinal);
        File.WriteAllBytes(Path.Combine(_directory, "b"), [0x1f, 0x8b, 0xff]);
        Assert.Contains("not text in UTF-8", Kctl.Run(daemon.Path, "create", "vm", "a", "--image", "i", "--user-data", Path.Combine(_directory, "b")).Error, StringComparison.Ordinal);
        Assert.Contains("there is no file /nowhere/at/all", Kctl.Run(daemon.Path, "create", "vm", "a", "--image", "i", "--user-data", "/nowhere/at/all").Error, StringComparison.Ordinal);
        Assert.Single(daemon.Requests);
    }

    [Fact]
    public void A_refusal_in_the_stream_is_the_command_s_error()
    {
        (ExitCode code, string output, string error) = Kctl.Against(
            _ => Chunked("""{"state":"Creating"}""" + "\n", """{"problem":{"code":"ResourceExhausted","message":"no room","next":"kctl delete image x"}}"""), "create", "vm", "a", "--image", "i");
        const string Advice = "If nobody needs it any more (cannot be undone): kctl delete image x\n";
        Assert.Equal((ExitCode.Refused, "", "Error: ResourceExhausted: no room\n" + Advice), (code, output, error));
        Assert.Equal(ExitCode.NotReachable, Kctl.Against(_ => Chunked("""{"state":"Creating"}"""), "create", "vm", "a", "--image", "i").Code);
    }

    [Fact]
    public void Wait_asks_until_the_guest_answers()
    {
        int pings = 0;
        using var daemon = new FakeDaemon(line => line.EndsWith("/ping", StringComparison.Ordinal) ? Reply(Samples.VmPing(++pings == 3)) : Chunked(Samples.VmCreated));
        Assert.Equal(ExitCode.Done, Kctl.Run(daemon.Path, "create", "vm", "web-01", "--image", "i", "--wait").Code);
        Assert.Equal(["POST /v1/vms", "GET /v1/vms/web-01/ping", "GET /v1/vms/web-01/ping", "GET /v1/vms/web-01/ping"], daemon.Requests);
    }

    [Fact]
    public void Wait_outlasts_a_long_boot_before_the_address_is_learnt()
    {
        int pings = 0;
        using var daemon = new FakeDaemon(line => Reply(!line.EndsWith("/ping", StringComparison.Ordinal) ? Samples.VmReceipt("started")
            : ++pings < 40 ? """{"answers":false,"state":"Running"}""" : Samples.VmPing(true)));
        Assert.Equal(ExitCode.Done, Kctl.Run(daemon.Path, "start", "vm", "web-01", "--wait").Code);
    }

    [Fact]
    public void A_wait_that_times_out_is_7_and_leaves_the_VM()
    {
        (ExitCode code, string output, string error) = Kctl.Against(
            line => line.EndsWith("/ping", StringComparison.Ordinal) ? Reply(Samples.VmPing(false)) : Chunked(Samples.VmCreated),
            "create", "vm", "web-01", "--image", "i", "--wait", "--timeout", "5s");
        Assert.Equal(ExitCode.TimedOut, code);
        Assert.StartsWith("created VM 'web-01'", output, StringComparison.Ordinal);
        Assert.Contains("does not answer after 5 s; the VM runs on\n  waited for an answer from 10.250.0.3\n", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("""{"answers":false,"state":"Running","reason":"another server gives its address"}""", ExitCode.TimedOut, "cannot ping it: another server gives its address")]
    [InlineData("""{"answers":false,"state":"Failed","reason":"no memory"}""", ExitCode.Refused, "VM 'web-01' exists but does not run: no memory")]
    public void A_wait_for_what_cannot_come_ends_early(string ping, object expected, string message)
    {
        (ExitCode code, _, string error) = Kctl.Against(line => Reply(line.EndsWith("/ping", StringComparison.Ordinal) ? ping : Samples.VmReceipt("started")), "start", "vm", "web-01", "--wait");
        Assert.Equal(expected, code);
        Assert.Contains(message, error, StringComparison.Ordinal);
    }

    [Fact]
    public void A_receipt_without_a_VM_is_an_error_with_a_text() =>
        Assert.Contains("names no VM", Kctl.Against(_ => Reply("{}"), "start", "vm", "web-01").Error, StringComparison.Ordinal);

    [Theory]
    [InlineData("start", "POST /v1/vms/web-01%40node-a/start", "")]
    [InlineData("stop", "POST /v1/vms/web-01%40node-a/stop", "{}")]
    [InlineData("stop", "POST /v1/vms/web-01%40node-a/stop", """{"timeoutSeconds":120,"force":true}""", "--timeout", "2m", "--force")]
    [InlineData("restart", "POST /v1/vms/web-01%40node-a/restart", """{"timeoutSeconds":90}""", "--timeout", "90")]
    [InlineData("set", "PATCH /v1/vms/web-01%40node-a", """{"cpu":4,"memoryBytes":8589934592,"storageSizeBytes":85899345920,"restart":"always","machine":"newest"}""", "--cpus", "4", "--memory", "8G", "--disk", "80", "--restart", "always", "--machine", "newest")]
    [InlineData("delete", "DELETE /v1/vms/web-01%40node-a", "")]
    [InlineData("delete", "DELETE /v1/vms/web-01%40node-a?force=true&keepDisk=true", "", "--force", "--keep-disk")]
    public void A_command_for_a_VM_sends_one_request(string verb, string request, string body, params string[] flags)
    {
        using var daemon = new FakeDaemon(_ => Reply(Samples.VmReceipt("done", ",\"fields\":[\"cpu\"],\"keptDisk\":\"/d\"")));
        (ExitCode code, string output, _) = Kctl.Run(daemon.Path, [verb, "vm", "web-01@node-a", .. flags]);
        Assert.Equal((ExitCode.Done, "done VM 'web-01' on node node-a (changed: --cpus)\n  Disk: /d\n"), (code, output));
        Assert.Equal([request], daemon.Requests);
        Assert.Equal(body, daemon.LastBody);
    }

    [Theory]
    [InlineData("{\"to\":\"node-b\"}", "--to", "node-b")]
    [InlineData("{\"offline\":true}", "--offline")]
    [InlineData("{\"bytesPerSecond\":104857600,\"timeoutSeconds\":1800}", "--bandwidth", "100", "--timeout", "30m")]
    [InlineData("{\"bytesPerSecond\":104857600}", "--bandwidth", "100 MiB/s")]
    [InlineData("{\"bytesPerSecond\":312500000}", "--bandwidth", "2.5Gbit/s")]
    [InlineData("{\"bytesPerSecond\":62500000}", "--bandwidth", "500Mbps")]
    [InlineData("{}")]
    public void Move_says_where_the_VM_is(string body, params string[] flags)
    {
        using var daemon = new FakeDaemon(_ => Chunked(
            """{"progress":{"what":"disk of web-01","doneBytes":1073741824,"totalBytes":10737418240}}""" + "\n", $$"""{"vm":{{Samples.VmReceipt("moved")}}}"""));
        Assert.Equal((ExitCode.Done, "moved VM 'web-01' on node node-a\n", ""), Kctl.Run(daemon.Path, ["move", "vm", "web-01", .. flags]));
        Assert.Equal(body, daemon.LastBody);
    }

    [Fact]
    public void The_list_has_the_promised_columns_and_fits_80_of_them_068()
    {
        (ExitCode code, string output, string error) = Kctl.Against(_ => Reply(Samples.Vms), "get", "vms");
        Assert.Equal((ExitCode.Done, "db-01 is Paused: the disk of node-b is full\n"), (code, error));
        Assert.Equal(
            """
            NAME    CPU  MEMORY   DISK     STATE    NODE    ADDRESS     AGE
            db-01    16  512 MiB  100 GiB  Paused   node-b  -           -
            web-01    2  4.0 GiB  10 GiB   Running  node-a  10.250.0.3  2d

            """,
            output);
    }

    [Theory]
    [InlineData("web-01", "--node", "node-a")]
    [InlineData("web-01", "--network", "private")]
    [InlineData("db-01", "--state", "paused")]
    [InlineData("web-01 db-01", "--sort", "memory")]
    [InlineData("db-01 web-01", "--sort", "cpu")]
    [InlineData("web-01 db-01", "--sort", "age")]
    [InlineData("web-01 db-01", "--sort", "node")]
    [InlineData("", "--node", "node-a", "--state", "failed")]
    public void The_list_can_be_filtered_and_sorted(string names, params string[] flags)
    {
        byte[] Answer(string line) => Reply(line.Contains("vms", StringComparison.Ordinal) ? Samples.Vms : Samples.Nodes);
        (ExitCode code, string output, _) = Kctl.Against(Answer, ["get", "vms", "-o", "name", .. flags]);
        Assert.Equal((ExitCode.Done, names), (code, output.Trim().Replace('\n', ' ')));
        Assert.Equal(names.Contains("db-01", StringComparison.Ordinal), Kctl.Against(Answer, ["get", "vms", "-o", "json", .. flags]).Out.Contains("\"newer\": 1", StringComparison.Ordinal));
        Assert.Equal(names.Length == 0, Kctl.Against(Answer, ["get", "vms", .. flags]).Out.StartsWith("No VM matches", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("Did you mean: kctl get vms --node node-b", "--node", "node-bb")]
    [InlineData("Next: kctl get nodes", "--node", "mars")]
    [InlineData("Next: kctl get vms --state=Running", "--state=runing")]
    [InlineData("name, cpu, memory, disk, age, state, node", "--sort", "colour")]
    public void A_filter_that_nothing_can_match_is_an_error(string expected, params string[] flags) =>
        Assert.Contains(
            expected,
            Kctl.Against(line => Reply(line.Contains("vms", StringComparison.Ordinal) ? Samples.Vms : Samples.Nodes), ["get", "vms", .. flags]).Error,
            StringComparison.Ordinal);

    [Fact]
    public void A_change_that_waits_for_a_restart_is_shown_as_such()
    {
        string Changed(string json) => json.Replace("\"cpu\":2,", "\"cpu\":2,\"untilRestart\":{\"cpu\":1,\"memoryBytes\":4294967296},", StringComparison.Ordinal);
        (_, string output, string error) = Kctl.Against(_ => Reply($"[{Changed(Samples.Vm("web-01"))}]"), "get", "vms");
        Assert.Contains("web-01    1  4.0 GiB", output, StringComparison.Ordinal);
        Assert.Equal("web-01 has 2 CPUs and 4.0 GiB after kctl restart vm web-01\n", error);
        string detail = Kctl.Against(_ => Reply(Changed(Samples.VmDetail)), "describe", "vm", "web-01").Out;
        Assert.Contains("CPU:        1 (2 after restart)\nMemory:     4.0 GiB\n", detail, StringComparison.Ordinal);
    }

    [Fact]
    public void One_VM_has_the_same_fields_as_in_the_list()
    {
        (_, string output, _) = Kctl.Against(_ => Reply(Samples.VmDetail), "get", "vm", "web-01");
        Assert.EndsWith("web-01    2  4.0 GiB  10 GiB  Running  node-a  10.250.0.3  -\n", output, StringComparison.Ordinal);
        Assert.StartsWith("kind: VM\nmetadata:\n  name: web-01\nid: vm-de45f78e\nname: web-01\n", Kctl.Against(_ => Reply(Samples.VmDetail), "get", "vm", "web-01", "-o", "yaml").Out, StringComparison.Ordinal);
    }

    [Fact]
    public void A_selected_VM_keeps_the_node_in_its_name_if_another_node_has_one_of_this_name() => Assert.Equal(
        "web-01@node-b\n", Kctl.Against(_ => Reply($"[{Samples.Vm("web-01")},{Samples.Vm("web-01", "node-b")}]"), "get", "vms", "-o", "name", "--node", "node-b").Out);

    [Fact]
    public void Names_that_exist_twice_are_printed_as_commands_take_them() =>
        Assert.Equal(
            "db-01\nweb-01@node-a\nweb-01@node-b\n",
            Kctl.Against(_ => Reply($"[{Samples.Vm("db-01")},{Samples.Vm("web-01")},{Samples.Vm("web-01", "node-b")}]"), "get", "vms", "-o", "name").Out);

    [Fact]
    public void Describe_shows_where_everything_is_033() =>
        Assert.Equal(
            """
            Name:       web-01
            ID:         vm-de45f78e
            Node:       node-a
            State:      Running
            Desired:    running
            CPU:        2
            Memory:     4.0 GiB
            Hypervisor: qemu, 7.2.15
            Restart:    on-failure, 0 so far
            Created:    2026-12-20 07:00:00Z
            Started:    2026-12-20 07:00:10Z
            IP:         10.250.0.3 (static vxlan assignment)
            NICs:       1
              private  10.250.0.3/24  52:54:00:0b:9d:9f  tap-0b9d9f06  Ready
            Disks:      1
              /var/lib/kcore-vm/web-01/disk0.raw: 10 GiB, 700 MiB used
                image debian-12 from https://example.org/d.qcow2
                SHA-256 abcd
            Warnings:   (none)

            """,
            Kctl.Against(_ => Reply(Samples.VmDetail), "describe", "vm", "web-01").Out);

    [Fact]
    public void Images_are_listed_pulled_and_deleted()
    {
        const string Image = """
            {"name":"debian-12","sha256":"0123456789abcdef","state":"Ready","sizeBytes":2147483648,
            "source":"https://example.org/d","node":"node-a","pulledAt":"2026-01-01T00:00:00Z"}
            """;
        Assert.Equal(
            """
            NAME       STATE  SIZE     NODE    AGE  SHA256
            debian-12  Ready  2.0 GiB  node-a  0s   0123456789ab

            """,
            Kctl.Against(_ => Reply($"[{Image}]"), "get", "images").Out);
        using var daemon = new FakeDaemon(line => line.StartsWith("DELETE", StringComparison.Ordinal)
            ? Reply("""{"verb":"deleted","kind":"Image","name":"debian-12","node":"node-a"}""")
            : Chunked($$"""{"image":{{Image.ReplaceLineEndings("")}}}"""));
        Assert.StartsWith("pulled Image 'debian-12' on node node-a\n", Kctl.Run(daemon.Path, "pull", "image", "debian-12", "--target-node", "node-a").Out, StringComparison.Ordinal);
        Assert.Equal("""{"image":"debian-12","targetNode":"node-a"}""", daemon.LastBody);
        Assert.Equal("deleted Image 'debian-12' on node node-a\n", Kctl.Run(daemon.Path, "delete", "image", "debian-12").Out);
    }

    [Fact]
    public void A_VM_that_was_created_but_does_not_run_is_told_with_its_reason()
    {
        string failed = Samples.VmCreated.Replace("\"Running\"", "\"Failed\",\"reason\":\"no memory\"", StringComparison.Ordinal);
        (ExitCode code, string output, string error) = Kctl.Against(_ => Chunked(failed), "create", "vm", "web-01", "--image", "i");
        Assert.Equal(ExitCode.Refused, code);
        Assert.StartsWith("created VM 'web-01'", output, StringComparison.Ordinal);
        Assert.Contains("VM 'web-01' exists but does not run: no memory\nNext: kctl describe vm web-01\n", error, StringComparison.Ordinal);
    }

    [Fact]
    public void A_running_VM_is_told_when_it_gets_its_new_size() => Assert.Equal(
        "VM 'web-01' gets its new CPUs and memory at the next start: kctl restart vm web-01\n",
        Kctl.Against(_ => Reply(Samples.VmReceipt("updated", ",\"fields\":[\"cpu\"]")), "set", "vm", "web-01", "--cpus", "4").Error);

    private string WriteFile(string name, string content)
    {
        string path = Path.Combine(_directory, name);
        File.WriteAllText(path, content);
        return path;
    }
}

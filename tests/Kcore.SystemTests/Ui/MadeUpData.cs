using Kcore.Contracts;

namespace Kcore.SystemTests.Ui;

// The formatter would give each member of these objects a line of its own.
#pragma warning disable format

/// <summary>The answers of made-up clusters. The first node serves the web UI, and the third one is a witness.</summary>
internal static class MadeUpData
{
    private const long GiB = 1L << 30;

    private static readonly string[] _none = [];

    private static readonly Machine[] _office =
    [
        new("web-01", "node-a", 2, 4) { Replica = "node-b", Description = "Web shop", Team = "shop" },
        new("web-02", "node-b", 2, 4) { Replica = "node-a", Team = "shop" },
        new("db-01", "node-a", 4, 16) { Replica = "node-b", Team = "shop" },
        new("files", "node-a", 2, 8) { Replica = "node-b" },
        new("git", "node-b", 2, 4) { Replica = "node-a", Team = "dev" },
        new("mail", "node-b", 2, 4) { Replica = "node-a" },
        new("monitoring", "node-a", 2, 4) { Replica = "node-b" },
        new("wiki", "node-b", 1, 2),
        new("ci-runner", "node-b", 8, 16) { Team = "dev" },
        new("windows", "node-a", 4, 8) { State = "Stopped", Os = "windows" },
    ];

    /// <summary>One node directly after its installation.</summary>
    public static void Empty(MadeUpCluster cluster)
    {
        Nodes(cluster, ["node-a"], []);
        string[] lists =
            [Routes.Networks, Routes.Ports, Routes.Groups, Routes.Images, Routes.Backups, Routes.Alerts, Routes.Users, Routes.Tokens];
        foreach (string path in lists)
        {
            cluster.Answer(path, "[]");
        }

        cluster.Answer(Routes.Tasks, """{"tasks":[],"missing":[]}""");
        cluster.Answer(Routes.RecentEvents, """{"events":[],"missing":[]}""");
        cluster.Answer(Routes.Timeline, """{"entries":[],"missing":[]}""");
        cluster.Answer(Routes.Disks, """{"disks":[],"missing":[]}""");
        cluster.Answer(Routes.Storages, """{"storages":[],"missing":[]}""");
        cluster.Answer(Routes.Devices, """{"devices":[],"missing":[]}""");
        cluster.Answer(Routes.UsageHistory, """{"node":"node-a","intervalSeconds":15,"points":[]}""");
    }

    /// <summary>Two servers and a witness with ten VMs, on a good day.</summary>
    public static void Office(MadeUpCluster cluster)
    {
        Nodes(cluster, ["node-a", "node-b", "node-c"], _office);
        Networks(cluster);
        Storage(cluster);
        Backups(cluster, _office);
        Activity(cluster);
        Array.ForEach(_office, vm => Details(cluster, vm));
    }

    /// <summary>The office after node-b has died: one VM has failed over, and one is down.</summary>
    public static void Outage(MadeUpCluster cluster)
    {
        Office(cluster);
        Nodes(cluster, ["node-a", "node-b", "node-c"], [
            .. _office.Select(vm => vm.Node != "node-b" ? vm : vm.Replica is null ? vm with { State = "Unknown" } : vm with { Node = "node-a" }),
        ], dead: "node-b");
        var restore = new
        {
            Command = "kctl restore vm wiki --schedule nightly --owner-is-off",
            Label = "Restore",
            Operation = "restoreBackup",
            Arguments = new { Name = "nightly", Vm = "wiki" },
        };
        object[] vms =
        [
            new { Name = "wiki", State = "down", Text = "VM wiki is down", Action = restore },
            new { Name = "web-02", State = "restarted", Node = "node-a", Text = "VM web-02 has restarted on node node-a" },
        ];
        Status(
            cluster,
            [new { Check = "members", Severity = "failure", Kind = "dead", Object = "node/node-b", Text = "", Vms = vms }],
            new
            {
                Id = "members-dead", Category = "failure", Title = "node node-b is dead", Details = _none, Vms = vms,
                Objects = (string[])["node/node-b"],
                Consequences = (Consequence[])[new("VM web-02 is not protected", ["no node can keep a replica"])],
            },
            new FindingSummary("memory-overcommitted", "warning", "little memory", ["3 VMs may use more memory than node-a has"])
            {
                Action = Remedy.Run("kctl top"),
            },
            new FindingSummary("vms-crashed-web-01", "over", "VM web-01 crashed", ["at 07:16 UTC, and on 2020-03-01 23:30:00Z"]),
            new FindingSummary("kvm-emulated", "acknowledged", "no KVM", []) { AcknowledgedBy = "maria", AcknowledgedAt = Ago(1) });
    }

    /// <summary>The first VM has a name that tries to run a script.</summary>
    public static void Large(MadeUpCluster cluster, int nodes, int vmsPerNode)
    {
        string[] names = ["node-a", .. Enumerable.Range(1, nodes - 1).Select(i => $"node-{i:000}")];
        Machine[] vms = [.. names.SelectMany((node, n) => Enumerable.Range(0, vmsPerNode).Select(i => new Machine($"vm-{n:000}-{i:00}", node, 2, 2)))];
        vms[0] = vms[0] with { Name = MadeUpCluster.Hostile };
        Office(cluster);
        Nodes(cluster, names, vms, dead: "node-002");
        Backups(cluster, vms);
    }

    private static DateTimeOffset Ago(double hours) => DateTimeOffset.UtcNow.AddHours(-hours);

    private static string AddressOf(int index) => $"10.20.{index / 200}.{(index % 200) + 11}";

    private static string Id(int index) => $"{index:x32}";

    private static object Summary(Machine vm, int index) => new
    {
        Id = $"vm-{index:x8}", vm.Name, vm.Cpu, MemoryBytes = vm.Memory * GiB, DiskBytes = 40 * GiB, vm.State, vm.Node, Address = AddressOf(index),
        Networks = (string[])["private"], vm.Description, Labels = vm.Team is null ? null : new { vm.Team }, StartedAt = Ago(290),
        Protected = vm.Replica is null ? (bool?)null : vm.Replica != vm.Node, ReplicaNode = vm.Replica,
        Ha = vm.Replica is null ? null
            : vm.Replica == vm.Node ? new VmHa("Degraded", "node node-b is dead") { Peer = "node-b", Replica = "Down" }
            : new VmHa("Protected", null) { Peer = vm.Replica, Replica = "Complete" },
        Backup = new VmCoverage(["nightly"], [], IsRecent: true) { Latest = Ago(9), LatestBy = "nightly", Next = Ago(-15) },
        Reason = vm.State == "Unknown" ? $"node {vm.Node} does not answer" : null,
    };

    private static void Status(MadeUpCluster cluster, object[] findings, params object[] summary) => cluster.Answer(Routes.Status, new
    {
        Node = "node-a", NodeId = Id(0), Version = "1.0.0", Phase = "member", Members = _none, Degraded = _none, Findings = findings,
        Summary = summary,
        Consensus = new { Role = "leader", Leader = "node-a", Voters = (string[])["node-a"], Quorum = true, Missing = _none, Margin = 1 },
    });

    private static void Nodes(MadeUpCluster cluster, string[] names, Machine[] vms, string? dead = null)
    {
        var nodes = names.Select((name, i) => new
        {
            Id = Id(i), Name = name, Address = $"192.168.{10 + (i / 200)}.{(i % 200) + 11}", Status = name == dead ? "dead" : "alive",
            Role = i < 5 ? "voter" : "observer", Networks = 2, Version = "1.0.0", Drained = false, Witness = name == "node-c",
        }).ToArray();
        ILookup<string, Machine> running = vms.Where(vm => vm.State == "Running").ToLookup(vm => vm.Node);
        Status(cluster, []);
        cluster.Answer(Routes.Version, new VersionInfo("1.0.0", "node-a"));
        cluster.Answer(Routes.Nodes, nodes);
        cluster.Answer(Routes.Vms, vms.Select(Summary));
        cluster.Answer(Routes.Nics, vms.Select((vm, i) => new
        {
            vm.Name, Network = "private", vm.Node, Mac = $"52:54:00:00:{i / 256:x2}:{i % 256:x2}", Address = $"{AddressOf(i)}/24", Gateway = "10.20.0.1",
            Mtu = 1450, Device = $"tap-{i}", AttachmentId = Id(i), State = "Ready", Dropped = _none,
        }));
        cluster.Answer(Routes.Usage, new
        {
            Missing = dead is null ? _none : [$"node {dead} is dead"],
            Nodes = nodes.Where(node => node.Name != dead).Select((node, i) => new
            {
                Node = node.Name, Processors = node.Witness ? 2 : 16, Cpu = node.Witness ? 0.1 : 3.7 + (i % 9), MemoryBytes = 64 * GiB,
                UsedMemoryBytes = (2 + running[node.Name].Sum(vm => vm.Memory)) * GiB, DiskBytes = 2048 * GiB, UsedDiskBytes = (840 - (i % 5 * 90)) * GiB,
                Guests = running[node.Name].Select(vm =>
                    new { vm.Name, Cpu = vm.Name.Length * 0.07, MemoryBytes = GiB, Received = 1e6, Sent = 1e5, Dropped = 0 }),
                Paths = _none,
            }),
        });
        cluster.Answer(Routes.Cluster, new
        {
            Node = "node-a", Leader = "node-a", Quorum = true, Margin = 1, Learners = _none, Observers = _none, Degraded = _none,
            Voters = nodes.Take(5).Select(node => new { node.Name, NodeId = node.Id, Health = node.Status }),
            Https = vms.Length == 0 ? null : new { Address = "https://192.168.10.11:8443", Certificate = "cluster", Port = 8443, Fingerprint = Id(7) + Id(8) },
        });
        cluster.Answer(Routes.Doctor, """
            {"node":"node-a","healthy":true,"checks":[{"name":"kernel","result":"ok","findings":[]},
              {"name":"clock","result":"warning","findings":["the clock is not synchronized"],"next":"timedatectl set-ntp true"}]}
            """);
        cluster.Answer(Routes.FileUploads, """{"uploads":[],"missing":[]}""");
        foreach (var node in nodes.Take(3))
        {
            cluster.Answer($"{Routes.Nodes}/{node.Name}", new
            {
                Summary = node, UnderlayInterface = "eno1", UnderlayMtu = 1500, Path = new { State = "works", Bytes = 1500 }, Warnings = _none,
                Networks = (object[])[new { Network = "private", State = "Ready" }],
            });
        }
    }

    private static void Details(MadeUpCluster cluster, Machine vm)
    {
        int index = Array.IndexOf(_office, vm);
        cluster.Answer($"{Routes.Vms}/{vm.Name}", new
        {
            Summary = Summary(vm, index), Restart = "on-failure", Hypervisor = "QEMU 7.2.22", CreatedAt = Ago(2000), Warnings = _none,
            Nics = (object[])[new { Network = "private", Mac = "52:54:00:00:00:01", Address = $"{AddressOf(index)}/24", Device = "tap-1", State = "Ready" }],
            Disks = (object[])[new { Path = "/d", SizeBytes = 40 * GiB, UsedBytes = 9 * GiB, Image = vm.Os is null ? "debian-13" : "" }],
            Snapshots = (object[])[new { Vm = vm.Name, Name = "before-upgrade", vm.Node, CreatedAt = Ago(50), DiskBytes = 20 * GiB, UsedBytes = GiB }],
            Spec = new { vm.Name, vm.Os, Isos = vm.Os is null ? null : (object[])[new { Image = "windows-11.iso" }] },
            Copy = vm.Replica is null ? null : new { Node = vm.Replica, IsComplete = true },
            Groups = (object[])[new { Name = "web", Allow = (string[])["any:443"] }],
            Published = (object[])[new { Network = "private", Rule = $"8443:{vm.Name}:443", Urls = (string[])["https://192.168.10.10:8443"] }],
        });
        cluster.Answer($"{Routes.Vms}/{vm.Name}/log", $"[  OK  ] Started nginx.service.\n\nDebian GNU/Linux 12 {vm.Name} ttyS0\n{vm.Name} login: ");
        cluster.Answer($"{Routes.UsageHistory}?guest={vm.Name}&targetNode={vm.Node}&range=hour", History(vm.Name, vm.Cpu, vm.Memory));
    }

    private static object History(string? guest, int cpus, int memory) => new
    {
        Node = "node-a", Guest = guest, IntervalSeconds = 15,
        Points = Enumerable.Range(0, 240).Select(i => (I: i, Wave: 1 + (Math.Sin(i / 17.0) / 3) + (Math.Sin(i / 2.3) / 9))).Select(at => new
        {
            Cpu = cpus * at.Wave / 4, MemoryBytes = (long)(memory * GiB * (0.5 + (at.I / 4000.0))), Sent = 2e6 * at.Wave,
            Received = 7e5 / at.Wave, Dropped = 0, Disk = new DiskLoad(1e6 / at.Wave, 4e6 * at.Wave, 90, at.Wave / 4),
            CpuWait = guest is null ? (double?)null : at.Wave / 10,
        }),
    };

    private static void Networks(MadeUpCluster cluster)
    {
        cluster.Answer(Routes.Networks, """
            [{"name":"private","type":"vxlan","gatewayIp":"10.20.0.1","internalNetmask":"255.255.255.0","vlan":0,"overlay":true,"nodes":3,"dhcp":true,
              "readyNodes":3,"nics":10,"canForwardPorts":true},
             {"name":"lan","type":"bridge","gatewayIp":"","internalNetmask":"","vlan":0,"overlay":false,"nodes":2,"allNodes":true,
              "readyNodes":2,"nics":0},
             {"name":"default","type":"nat","gatewayIp":"10.88.0.1","internalNetmask":"255.255.255.0","vlan":0,"overlay":false,"nodes":1,
              "readyNodes":1,"nics":0}]
            """);
        ForwardedPort https = new("private", "8443:web-01:443/tcp", 8443, "tcp", "web-01", 443)
        {
            Guest = "web-01", Urls = ["https://192.168.10.11:8443"], LimitedBy = ["web"],
        };
        ForwardedPort gone = new("private", "8081:gone:80/tcp", 8081, "tcp", "gone", 80) { Urls = [], LimitedBy = [] };
        cluster.Answer(Routes.Ports, (ForwardedPort[])[https, gone]);
        cluster.Answer(Routes.Networks + "/*", """
            {"name":"private","type":"vxlan","overlay":true,"bridge":"kbr-private","gatewayIp":"10.20.0.1","internalNetmask":"255.255.255.0","vlan":0,
             "networkCidr":"10.20.0.0/24","outboundNat":true,"allowedTcpPorts":[],"allowedUdpPorts":[],"encryption":"wireguard","mtu":1370,"dhcp":true,
             "published":["8443/tcp -> web-01:443"],"floatingAddresses":[],"conflicts":[],"state":"Ready","readyNodes":2,
             "changeable":["externalIp","enableOutboundNat","encryption","isolated","publicAccess","dhcp","adopt","ipv6","ipv6Prefix"],
             "addresses":{"size":253,"used":2,"free":240,"resting":0,"parked":0,"released":11},
             "nodes":[{"node":"node-a","nodeId":"a","state":"Ready","presentState":"Ready","health":"alive"},
                      {"node":"node-b","nodeId":"b","state":"Ready","presentState":"Ready","health":"alive"}]}
            """);
        cluster.Answer(Routes.Ips, """
            {"network":"private","type":"vxlan","subnet":"10.20.0.0/24","size":253,"used":2,"free":240,"resting":0,"released":11,"orphaned":0,
             "next":"10.20.0.15",
             "parked":[],"reserved":[{"first":"10.20.0.1","last":"10.20.0.1","reason":"gateway"}],
             "leases":[{"address":"10.20.0.11","nic":"web-01","node":"node-a","state":"held"},
                       {"address":"10.20.0.3","nic":"later","node":"","state":"reserved"}]}
            """);
        var web = new { Name = "web", Members = (string[])["web-*"], Allow = (string[])["any:443"] };
        var db = new { Name = "db", Members = (string[])["db-01"], Allow = (string[])["web:5432", "admins"] };
        cluster.Answer(Routes.Groups, (object[])[new { db.Name, Nics = 1, Spec = db }, new { web.Name, Nics = 2, Spec = web }]);
        cluster.Answer($"{Routes.Groups}?guest=web-01", (object[])[new { web.Name, Nics = 2, Spec = web, MemberAs = web.Members }]);
        foreach (var group in new[] { web, db })
        {
            cluster.Answer($"{Routes.Groups}/{group.Name}", new
            {
                group.Name, Spec = group, Unanswered = _none, Patterns = group.Members.Select(member => new GroupPattern(member, 1)),
                Rules = group.Allow.Select(rule => new GroupRuleCount(rule, 12) { IsUnmatched = rule == "admins" }),
                Ports = (ForwardedPort[])[https with { Guest = $"{group.Name}-01", LimitedBy = [] }],
                Members = (GroupMember[])[new($"{group.Name}-01", "private", "10.20.0.13", "node-a")],
                Refused = (RefusedConnection[])[
                    new(group.Name, "wiki", $"{group.Name}-01", "tcp 22", 14, Ago(0.1), $"kctl set group {group.Name} --allow wiki:22")
                    {
                        Rule = "wiki:22",
                    },
                ],
            });
        }
    }

    private static void Storage(MadeUpCluster cluster)
    {
        cluster.Answer(Routes.Devices, """
            {"missing":[],"devices":[
              {"id":"pci-0000:03:00.0","kind":"pci","node":"node-a","name":"Intel I210","state":"Unavailable","reason":"the host has an address on eth0"},
              {"id":"disk-ata-WDC_1","kind":"disk","node":"node-a","name":"WDC WD40EFRX","state":"Free","sizeBytes":4000787030016,"hasData":true}]}
            """);
        cluster.Answer(Routes.Images, (object[])[
            new
            {
                Name = "debian-13", State = "Ready", SizeBytes = 3 * GiB, Source = "https://example.org/d.qcow2", Node = "node-a",
                PulledAt = Ago(48),
            },
            new
            {
                Name = "windows-11.iso", State = "Ready", SizeBytes = 5 * GiB, Source = "upload", Node = "node-a", PulledAt = Ago(9),
                Kind = "iso", Sha256 = new string('b', 64),
            },
            .. ((string[])["debian-12", "ubuntu-24.04", "fedora-41", "rocky-9", "alpine-3.21"]).Select(name =>
                new { Name = name, State = "Available", SizeBytes = 0, Source = $"https://example.org/{name}.qcow2", Node = "node-a" }),
        ]);
        DiskInfo[] own =
        [
            new("disk0", "web-01", "node-a", "Attached", 40 * GiB, 9 * GiB, "/web-01/disk0"),
            new("data", "web-01", "node-a", "Attached", 100 * GiB, GiB, "/web-01/data"),
        ];
        cluster.Answer(Routes.Disks, new DiskReport([.. own, new("old-data", null, "node-a", "Kept", 100 * GiB, 3 * GiB, "/kept/old-data")], []));
        StorageSpace space = new(900 * GiB, 400 * GiB, 320 * GiB, 80 * GiB, 60 * GiB, 4 * GiB, 3 * GiB);
        StorageInfo usual = new("default", "node-a", "/var/lib/kcore-vm") { Space = space };
        StorageInfo asleep = new("nas", "node-a", "/srv/nas") { Reason = "it has not answered within 3 s, so its drive sleeps or hangs" };
        cluster.Answer(Routes.Storages, new StorageReport([usual, asleep], []));
        cluster.Answer(Routes.Disks + "?vm=web-01", new DiskReport([.. own], []));
        cluster.Answer(Routes.Snapshots, """{"snapshots":[{"vm":"web-01","name":"before-upgrade","node":"node-a"}],"missing":[]}""");
    }

    private static void Backups(MadeUpCluster cluster, Machine[] vms)
    {
        cluster.Answer(Routes.Backups, (object[])[new
        {
            Name = "nightly", State = "Ready", Next = Ago(-15), LastSuccess = Ago(9),
            Spec = new { Name = "nightly", To = "/mnt/backup", At = "01:00", Nodes = (string[])["node-a"], KeepDaily = 7, KeepWeekly = 4 },
            Vms = vms.Select(vm =>
                new VmBackups(vm.Name, "Ready", Ago(9), "node-a", 11, GiB / 4, 12 * GiB, null) { IsScheduled = true }),
        }]);
        cluster.Answer(Routes.Backups + "/nightly/vms/*", Enumerable.Range(0, 11).Reverse().Select(day =>
            new { Name = $"backup-{day}", Time = Ago(9 + (24 * day)), Bytes = GiB / 4, Disks = (string[])["disk0"] }));
    }

    private static void Timeline(MadeUpCluster cluster)
    {
        var incident = new
        {
            Planned = false, EndedAt = Ago(2.49), Objects = (string[])["node/node-b", "vm/web-01"],
            Consequences = (string[])["VM git is not protected"], Events = (object[])[EventOf(2.9, "VM web-01 has failed over", new { })],
        };
        object change = EventOf(1, "VM web-01 has 4 vCPUs", new { Vm = "web-01", User = "maria", UserNode = "node-a" });
        cluster.Answer(Routes.Timeline, new
        {
            Missing = _none,
            Entries = (object[])[new { Event = EventOf(3, "node node-b is dead", new { }), Incident = incident }, new { Event = change }],
        });
        object old = new { Event = EventOf(900, "VM git was created", new { Vm = "git" }) };
        cluster.Answer($"{Routes.Timeline}?limit=500&vm=git", new { Missing = _none, Entries = (object[])[old] });

        static object EventOf(double hoursAgo, string message, object details) =>
            new { Sequence = 1, Time = Ago(hoursAgo), Type = "Any", Reporter = "node-a", Message = message, Details = details };
    }

    private static void Activity(MadeUpCluster cluster)
    {
        cluster.Answer(Routes.UsageHistory, History(null, 16, 64));
        cluster.Answer(Routes.Tasks, new
        {
            Missing = _none,
            Tasks = (object[])[
                new
                {
                    Id = "node-a-0a0b0c", Kind = "move", Text = "migrate VM git", Node = "node-b", User = "maria", State = "running", StartedAt = Ago(0.01),
                    Progress = new TransferProgress("memory", GiB, 4 * GiB),
                },
                new
                {
                    Id = "node-a-0d0e0f", Kind = "pull", Text = "pull image rocky-9", Node = "node-a", State = "failed", StartedAt = Ago(3),
                    EndedAt = Ago(2.9), Problem = new Problem(ErrorCode.FailedPrecondition, "the checksum differs", [], Remedy.ListImages),
                },
            ],
        });
        cluster.Answer(Routes.RecentEvents, new
        {
            Missing = _none,
            Events = new[] { ("ProblemFound", "no quorum"), ("ProblemSolved", "no quorum"), ("VmStarted", "VM web-01 runs") }.Select((one, i) => new
            {
                Sequence = i + 1, Time = Ago(3 - i), Type = one.Item1, Reporter = "node-a", Message = one.Item2,
                Details = i < 2 ? new object() : new { User = "root", UserNode = "node-a", Via = "page" },
            }),
        });
        Timeline(cluster);
        cluster.Answer(Routes.Alerts, """[{"name":"ops","to":"https://chat.example.org/…","format":"slack","sender":"node-a","open":0,"waiting":0}]""");
        cluster.Answer(Routes.Logins, """[{"id":"3f0c9a52e1f0","user":"maria","method":"password","isCurrent":false}]""");
        cluster.Answer(Routes.Users, """[{"name":"maria","role":"admin","hasPassword":true},{"name":"tom","role":"operator","vms":["web-*"]}]""");
        cluster.Answer(Routes.ClusterInvitations, "[]");
        cluster.Answer(Routes.Tokens, (object[])[new { Name = "ci", Role = "operator", ExpiresAt = Ago(-900) }]);
    }

    /// <param name="Memory">In GiB.</param>
    private sealed record Machine(string Name, string Node, int Cpu, int Memory)
    {
        public string State { get; init; } = "Running";

        public string? Replica { get; init; }

        public string? Description { get; init; }

        public string? Team { get; init; }

        public string? Os { get; init; }
    }
}

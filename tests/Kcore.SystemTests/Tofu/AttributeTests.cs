using System.Text;
using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.SystemTests.Vms;
using Kcore.TestKit.Vms;
using Kcore.Tofu.Codecs;
using Kcore.Tofu.Planning;
using Kcore.Tofu.Plugin;
using Kcore.Tofu.Resources;
using Kcore.Tofu.Schemas;

namespace Kcore.SystemTests.Tofu;

/// <summary>Changes each attribute on real nodes. The test calls the provider as tofu does, which saves 200 starts of both.</summary>
public sealed class AttributeTests(ITestOutputHelper output)
{
    private const string Key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA4ZsNLBfVWUZxyzE/YKnXXZLDtpyBvtUU9jhRDBwS0D me";

    /// <summary>The changes of an object build on each other. Values are JSON with single quotes.</summary>
    private static readonly (string Type, string Config, Change[] Changes)[] Courses =
    [
        ("kcore_firewall_group", "{'name': 'g'}",
            [new("members", "['x']"), new("allow", "['any:22']"), new("outgoing", "[]"), new("name", "'h'")]),
        ("kcore_network", "{'name': 'n', 'type': 'vxlan', 'gateway_ip': '10.70.0.1'}",
        [
            new("dhcp", "true"), new("adopt", "'off'"), new("ipv6", "true"), new("ipv6_prefix", "'fd00:5::/64'"),
            new("enable_outbound_nat", "false"), new("isolated", "true"), new("gateway_ip", "'10.71.0.1'"),
            new("exclude", "['10.71.0.9']"), new("address_reuse", "'quarantine'"), new("emergency_reserve", "2"),
            new("encryption", "'rot13'", "encryption"), new("name", "'m'"),
        ]),
        ("kcore_network", "{'name': 'nat', 'gateway_ip': '10.72.0.1'}",
        [
            new("publish", "['81:box:80']"), new("allowed_tcp_ports", "[82]"), new("allowed_udp_ports", "[83]"),
            new("external_ip", "'<address>'"), new("vlan_id", "5000", "4094"), new("vlan_router", "'10.72.0.2'", "vlan"),
            new("target_node", "'<a>'"),
        ]),
        ("kcore_network", "{'name': 'other', 'gateway_ip': '10.73.0.1'}", [new("type", "'vxlan'")]),
        ("kcore_network", "{'name': 'lan', 'type': 'bridge', 'uplink': 'none', 'gateway_ip': '10.74.0.1'}",
        [
            new("uplink", "'missing0'", "missing0"), new("all_nodes", "true", "uplink"),
            new("node_uplinks", "{'<a>': 'eth9'}", "allNodes"),
        ]),
        ("kcore_network", "{'name': 'pods', 'type': 'routed', 'pod_cidr': '10.80.0.0/16'}",
            [new("pod_cidr", "'10.81.0.0/16'"), new("node_prefix", "25"), new("public_access", "true")]),
        ("kcore_vm", """
            {'name': 'v', 'desired_state': 'stopped', 'memory_bytes': '160M', 'storage_size_bytes': '64M', 'target_node': '<a>',
             'disks': [{'image': '<dir>/sector.raw'}, {'name': 'd', 'size_bytes': '1M'}], 'nics': [{'network': 'private'}]}
            """,
        [
            new("name", "'w'"), new("description", "'text'"), new("labels", "{'a': 'b'}"), new("cpu", "1"), new("cpu_type", "'Nehalem'"),
            new("memory_bytes", "'192M'"), new("storage_size_bytes", "'65M'"), new("restart", "'never'"), new("controller", "'ahci'"),
            new("shutdown_timeout_seconds", "1"), new("password_hash", "'$6$saltsalt$0123456789012345678901234567890123456789'"),
            new("inherited_groups", "'office, db'"),
            new("disks.0.size_bytes", "'1G'", "size_bytes"), new("disks.0.format", "'qcow2'", "format"),
            new("disks.0.name", "'root'", "name"), new("disks.0.sha256", $"'{new string('0', 64)}'", "another digest"),
            new("disks.1.image", "'debian-13'", "only the first"), new("disks.1.storage_name", "'fast'", "storage"),
            new("storage_name", "'fast'", "storage"),
            new("disks.0.backup", "false", "backup"), new("disks.1.backup", "false"), new("disks.1.backup", "true"),
            new("disks.1.size_bytes", "'2M'"), new("disks.1.name", "'e'"), new("disks.0.image", "'<dir>/next.raw'"),
            new("nics.0.ip", "'10.92.0.99'"), new("nics.0.mac_address", "'02:00:00:00:00:09'", "cannot change"),
            new("nics.0.allow_spoofing", "true"), new("nics.0.link", "'down'"), new("nics.0.publish", "['8080:80']"),
            new("nics.0.vlans", "'10'", "VLAN"), new("devices.0.id", "'ffff:ffff'", "ffff:ffff"),
            new("devices.0.rom", "'none'", "device"), new("devices.0.igd_opregion", "true", "device"),
            new("hypervisor", "'xen'", "xen"), new("firmware", "'uefi'", "firmware"), new("user_data", "'#cloud-config'"),
            new("target_node", "'<b>'"), new("desired_state", "'running'"), new("protect", "true"), new("copy_on", "'<a>'"),
        ]),
        ("kcore_vm", "{'name': 'u', 'desired_state': 'stopped', 'disks': [{'image': '<dir>/sector.raw'}], 'nics': [{'network': 'other'}]}",
        [
            new("nics.0.network", "'private'"), new("ssh_keys", $"['{Key}']"), new("after", "'w'"), new("after_timeout_seconds", "5"),
            new("os", "'other'"), new("isos.0.image", "'<dir>/cd.iso'"), new("boot", "'iso'"), new("apart", "'dns'"), new("apart", "null"),
            new("isos.0.sha256", $"'{new string('0', 64)}'", "another digest"),
        ]),
        ("kcore_backup_schedule", "{'name': 's', 'to': '<dir>/b'}",
        [
            new("to", "'<dir>/c'"), new("nodes", "['<a>']"), new("vms", "['u']"), new("at", "'02:00'"), new("time_zone", "'Asia/Tokyo'"),
            new("keep_daily", "1"), new("keep_weekly", "2"), new("keep_monthly", "3"), new("keep_last", "4"), new("limit", "'100M'"),
            new("check", "true"), new("boot", "true"), new("name", "'t'"),
            new("share_password", "'secret'", "share_password"), new("copy_secret", "'secret'", "copy_secret"),
        ]),
        ("kcore_backup_schedule", "{'name': 'far', 'to': '<dir>/d', 'copy_to': '<dir>/e', 'copy_secret': 'secret'}",
            [new("copy_to", "'local:<dir>/f'"), new("copy_keep_days", "30")]),
    ];

    [Fact]
    public void Each_attribute_has_a_change() => Assert.Empty(
        ResourceTypes.Schemas.SelectMany(type => PathsOf(type.Value, type.Key)).Except(
            from course in Courses
            from change in course.Changes
            select string.Join('.', change.Steps.Where(step => !char.IsAsciiDigit(step[0])).Prepend(course.Type))));

    [Trait("Category", "slow")]
    [Fact]
    public Task Each_change_is_refused_by_the_plan_or_is_seen_in_the_daemon() => ProtectedCluster.RunAsync(output, async cluster =>
    {
        BootSector.WriteImage(Path.Combine(cluster.Lan.Directory, "next.raw"));
        byte[] iso = [.. new byte[16 * 2048], .. "\u0001CD001"u8, .. new byte[(16 * 2048) - 6]];
        await File.WriteAllBytesAsync(Path.Combine(cluster.Lan.Directory, "cd.iso"), iso);

        await Task.Run(() => Assert.All(Courses, course =>
        {
            var resource = new Managed(cluster, course.Type, output.WriteLine);
            resource.Plan(resource.Parse(course.Config)!)();
            Assert.All(course.Changes, resource.Check);
        }));
    });

    private static IEnumerable<string> PathsOf(Block block, string prefix) => block.Fields.Where(field => field.Source != Source.ReadOnly)
        .SelectMany(field => field.Element is { } element ? PathsOf(element, $"{prefix}.{field.Name}") : [$"{prefix}.{field.Name}"]);

    /// <param name="Refusal">A part of the error of the plan. Null if the change must succeed.</param>
    private sealed record Change(string Path, string Json, string? Refusal = null)
    {
        public string[] Steps => Path.Split('.');

        private int Index => Steps[1][0] - '0';

        public Field FieldOf(Block schema) => schema[Steps[0]].Element?[Steps[^1]] ?? schema[Path];

        public Value In(Value all) => Steps is [var list, _, var name]
            ? all[list].Items.ElementAtOrDefault(Index)?[name] ?? Value.Null
            : all[Path];

        public JsonNode OwnerIn(JsonNode config) => Steps is [var list, _, _]
            ? (config[list] ??= new JsonArray(new JsonObject()))[Index]!
            : config;
    }

    /// <summary>One resource with its configuration and its state.</summary>
    private sealed class Managed(ProtectedCluster cluster, string type, Warn warn)
    {
        private readonly Block _schema = ResourceTypes.Schemas[type];
        private JsonNode _config = new JsonObject();
        private Snapshot _stored = Snapshot.None;

        public JsonNode? Parse(string json) => JsonNode.Parse(new StringBuilder(json).Replace('\'', '"')
            .Replace("<dir>", cluster.Lan.Directory).Replace("<address>", $"{cluster.C.Address}")
            .Replace("<a>", cluster.A.Name).Replace("<b>", cluster.B.Name).ToString());

        public void Check(Change change)
        {
            JsonNode config = _config.DeepClone();
            change.OwnerIn(config)[change.Steps[^1]] = Parse(change.Json);
            if (change.Refusal is { } reason)
            {
                Assert.Contains(reason, Assert.Throws<ProblemException>(() => Plan(config)).Message, StringComparison.OrdinalIgnoreCase);
                return;
            }

            Value before = Seen();
            Plan(config)();

            Assert.NotEqual(before, Seen());
            Assert.True(change.FieldOf(_schema).Equates(change.In(ValueOf(config)), Seen()), $"the daemon has {Seen()}");
            Value refreshed = Phase().Refresh(_stored).State;
            Assert.Equal(refreshed, Kcore.Tofu.Planning.Plan.Of(_schema, refreshed, ValueOf(config)).State);

            // An import has only the answers of the daemon.
            Value Seen() => change.In(Phase().Import(_stored.State["id"].AsText!).State);
        }

        /// <returns>The apply.</returns>
        public Action Plan(JsonNode json)
        {
            (Lifecycle planning, Lifecycle applying, Value config) = (Phase(), Phase(), ValueOf(json));
            _stored = _stored.State.IsNull ? _stored : planning.Refresh(_stored);
            (Value planned, var replacing) = planning.PlanChange(_stored, config, warn);
            planned = replacing.IsEmpty ? planned : planning.PlanChange(_stored with { State = Value.Null }, config, warn).State;
            return () =>
            {
                _stored = replacing.IsEmpty ? _stored : applying.Apply(_stored, Value.Null, warn, config);
                (_stored, _config) = (applying.Apply(_stored, planned, warn), json);
            };
        }

        private Value ValueOf(JsonNode config) => JsonValues.ReadState(_schema, Encoding.UTF8.GetBytes(config.ToJsonString()));

        private Lifecycle Phase()
        {
            ApiEndpoint endpoint = Connection.EndpointOf(Value.Null.With("socket", cluster.C.Socket), _ => null);
            return new ResourceTypes(new(endpoint, TimeProvider.System, CancellationToken.None), "test")[type];
        }
    }
}

using System.Text;
using System.Text.Json.Nodes;
using Kcore.Contracts;
using Kcore.TestKit;
using Kcore.Tofu.Codecs;
using Kcore.Tofu.Planning;
using Kcore.Tofu.Plugin;
using Kcore.Tofu.Resources;
using Kcore.Tofu.Resources.Vms;
using Kcore.Tofu.Schemas;
using static Kcore.Tofu.Tests.Examples;

namespace Kcore.Tofu.Tests;

public sealed class PlanTests
{
    private static Block Vm => VmSchema.Vm;

    [Fact]
    public void A_new_VM_has_its_defaults_and_leaves_the_rest_to_the_daemon()
    {
        Value planned = Plan.Of(Vm, Value.Null, Config).State;

        Assert.Equal(("running", "4096M"), (planned["desired_state"].AsText, planned["memory_bytes"].AsText));
        Assert.All([planned["id"], planned["node"], planned["cpu"], planned["nics"].Items[0]["ip"]], value => Assert.True(value.IsUnknown));
        Assert.Equal(("i-1", "10.0.0.2"), (Created.State["id"].AsText, Created.State["nics"].Items[0]["ip"].AsText));
    }

    [Fact]
    public void A_learnt_address_is_awaited_and_refreshed_but_never_becomes_the_ip_of_a_NIC()
    {
        Snapshot refreshed = Snapshot.None.Applied(Vm, Plan.Of(Vm, Value.Null, Config).State, Observe(InLan(null)))
            .Refreshed(Vm, Observe(InLan("10.0.0.7")));

        Assert.True(new ObservedVm(InLan(null)).AwaitsAddress);
        Assert.Equal("10.0.0.7", refreshed.State["address"].AsText);
        Assert.True(refreshed.State["nics"].Items[0]["ip"].IsNull);
        Assert.Empty(Differences(refreshed.State, Plan.Of(Vm, refreshed.State, Config).State));

        Value stopped = refreshed.State.With("desired_state", "stopped");
        Assert.Equal("10.0.0.7", Plan.Of(Vm, stopped, Config).State["address"].AsText);
        Assert.True(Plan.Of(Vm, stopped.With("address", Value.Null), Config).State["address"].IsUnknown);

        static VmDetail InLan(string? address) => Detail with
        {
            Summary = Detail.Summary with { Address = address },
            Nics = [Detail.Nics[0] with { Address = null, LearntAddress = address }],
        };
    }

    [Theory]
    [InlineData("{}")]
    [InlineData("{'memory_bytes': '4G', 'cpu': 2, 'restart': 'On-Failure', 'labels': {}, 'isos': []}")]
    [InlineData("{'memory_bytes': null, 'nics': null}")]
    [InlineData("{'nics': [{'network': 'private', 'ip': '10.0.0.2', 'link': 'up', 'publish': ['8080:80/tcp']}]}")]
    public void Defaults_and_other_spellings_are_no_changes_after_an_apply_or_an_import(string changes) => Assert.All(
        [Created.Refreshed(Vm, Observe(Detail)).State, Observe(Detail)],
        state => Assert.Empty(Differences(state, Plan.Of(Vm, state, Config.Changed(changes)).State)));

    [Fact]
    public void Inherited_groups_have_no_order_and_none_lifts_them_without_a_lasting_difference()
    {
        var copy = Snapshot.Of(Observe(Detail with { Spec = Detail.Spec! with { InheritedGroups = "db,office" } }));
        Value lifting = Config.Changed("{'inherited_groups': 'none'}"), planned = Plan.Of(Vm, copy.State, lifting).State;
        Value lifted = copy.Applied(Vm, planned, Observe(Detail)).Refreshed(Vm, Observe(Detail)).State;

        Assert.Empty(Differences(copy.State, Plan.Of(Vm, copy.State, Config.Changed("{'inherited_groups': 'office, db'}")).State));
        Assert.Equal("none", VmRequests.ForUpdate(copy.State, planned, Detail.Spec).InheritedGroups);
        Assert.Empty(ReadBack.Missed(Vm, copy, planned, Observe(Detail)));
        Assert.Empty(Differences(lifted, Plan.Of(Vm, lifted, lifting).State));
    }

    [Fact]
    public void A_state_that_lacks_a_new_attribute_has_an_empty_plan_with_and_without_a_refresh()
    {
        const string Added = "shutdown_timeout_seconds";
        Value upgraded = JsonValues.UpgradeState(Vm, JsonValues.WriteState(Vm, Created.State.With(Added, Value.Null)));
        Value refreshed = new Snapshot(upgraded, Created.Baseline.With(Added, Value.Null)).Refreshed(Vm, Observe(Detail)).State;

        Assert.All([upgraded, refreshed], state => Assert.Empty(Differences(state, Plan.Of(Vm, state, Config).State)));
        Assert.Null(VmRequests.ForCreation(upgraded).ShutdownTimeoutSeconds);
    }

    /// <summary>The provider of that release has written these states. It has accepted and ignored the size of the boot disk.</summary>
    [Fact]
    public void States_of_version_0_2_0_have_an_empty_plan() => Assert.All(ResourceTypes.Schemas, type =>
    {
        (Block schema, JsonNode stored) = (type.Value, JsonNode.Parse(Repository.Read("tests/Kcore.Tofu.Tests/states-0.2.0.json"))!);
        (Value config, Value baseline) = (JsonValues.ReadState(schema, Part("config")), JsonValues.ReadState(schema, Part("private")));
        var upgraded = new Snapshot(JsonValues.UpgradeState(schema, Part("state")), baseline);

        Assert.Empty(Validation.Faults(schema, config));
        Assert.All(
            [upgraded.State, upgraded.Refreshed(schema, schema.WithDefaults(baseline)).State],
            state => Assert.Equal(state, Plan.Of(schema, state, config).State));

        byte[] Part(string name) => Encoding.UTF8.GetBytes(stored[type.Key]![name]!.ToJsonString());
    });

    [Fact]
    public void A_URL_that_was_read_without_its_credentials_is_no_change()
    {
        Value state = Plan.Of(Vm, Created.State, With("https://far/a", "aa")).State;

        Assert.Empty(Differences(state, Plan.Of(Vm, state, With("https://me:secret@far/a?sig=1", "aa")).State));
        Assert.Equal("disks", Assert.Single(Plan.Of(Vm, state, With("https://far/a?version=2", "bb")).Replacing));

        static Value With(string url, string sha256) =>
            Config.Changed($"{{'disks': [{{'image': '{url}', 'sha256': '{sha256}'}}], 'isos': [{{'image': '{url}', 'sha256': 'cc'}}]}}");
    }

    [Theory]
    [InlineData("{'cpu': 4}", "cpu", "")]
    [InlineData("{'name': 'shop'}", "name", "")]
    [InlineData("{'protect': null}", "protect", "")]
    [InlineData("{'after': 'db'}", "after after_timeout_seconds", "")]
    [InlineData("{'target_node': 'node-b'}", "node target_node", "")]
    [InlineData("{'nics': [{'network': 'private'}, {'network': 'lan'}]}", "nics", "")]
    [InlineData("{'nics': [{'network': 'lan'}]}", "address ipv6_address nics", "")]
    [InlineData("{'disks': [{'image': 'debian-12'}]}", "disks", "")]
    [InlineData("{'disks': [{'image': 'debian-12'}, {'name': '?', 'size_bytes': '?'}]}", "disks", "")]
    [InlineData("{'user_data': ''}", "user_data", "")]
    [InlineData("{'user_data': '?'}", "user_data", "user_data")]
    [InlineData("{'firmware': 'uefi'}", "firmware", "")]
    [InlineData("{'disks': [{'image': 'debian-13'}]}", "disks", "disks")]
    [InlineData("{'disks': [{'image': '?'}]}", "disks", "disks")]
    [InlineData("{'disks': [{'image': 'debian-12', 'sha256': 'bb'}]}", "disks", "disks")]
    [InlineData("{'user_data': '#cloud-config'}", "user_data", "user_data")]
    public void A_VM_is_replaced_only_for_what_cannot_change(string changes, string changed, string replacing)
    {
        Plan plan = PlanFor(changes);

        Assert.Equal((changed, replacing), (string.Join(' ', Differences(Created.State, plan.State)), string.Join(' ', plan.Replacing)));
    }

    [Fact]
    public void A_NIC_keeps_its_addresses_if_another_one_is_put_before_it()
    {
        Value nics = PlanFor("{'nics': [{'network': 'lan'}, {'network': 'private'}]}").State["nics"];

        Assert.Equal(["unknown", "\"10.0.0.2\""], nics.Items.Select(nic => nic["ip"].ToString()));
    }

    [Fact]
    public void A_failover_changes_the_node_and_leaves_the_plan_empty()
    {
        Value config = Config.Changed("{'target_node': 'node-a', 'copy_on': 'node-b'}");
        Snapshot created = Snapshot.None.Applied(Vm, Plan.Of(Vm, Value.Null, config).State, Observe(Detail));
        CreateVmRequest spec = Detail.Spec! with { TargetNode = "node-b", CopyOn = "node-c" };
        VmDetail moved = Detail with { Summary = Detail.Summary with { Node = "node-b" }, Spec = spec };

        Value state = created.Refreshed(Vm, Observe(moved)).State;

        Assert.Equal(["node"], Differences(created.State, state));
        Assert.Equal(state, Plan.Of(Vm, state, config).State);
    }

    [Fact]
    public void A_newer_image_behind_the_same_name_changes_nothing()
    {
        Value state = Created.Refreshed(Vm, Observe(Detail with { Disks = [Detail.Disks[0] with { Sha256 = "bb" }] })).State;

        Assert.Equal(state, Plan.Of(Vm, state, Config).State);
    }

    [Fact]
    public void A_change_by_hand_appears_in_the_plan()
    {
        Value state = Created.Refreshed(Vm, Observe(Detail with { Spec = Detail.Spec! with { MemoryBytes = ByteSize.GiB, Description = "mine" } })).State;

        Assert.Equal(["description", "memory_bytes"], Differences(state, Plan.Of(Vm, state, Config).State));
    }

    [Fact]
    public void A_change_by_hand_between_plan_and_apply_is_found_by_the_next_refresh()
    {
        Value observed = Observe(Detail with { Spec = Detail.Spec! with { Cpu = 4, Description = "mine" } });

        Snapshot applied = Created.Applied(Vm, PlanFor("{'cpu': 4}").State, observed);

        Assert.Equal((null, "mine"), (applied.State["description"].AsText, applied.Refreshed(Vm, observed).State["description"].AsText));
    }

    [Fact]
    public void A_value_that_the_daemon_rewrites_or_hides_stays_until_it_changes_there()
    {
        Block schema = BackupScheduleResource.Schema;
        Value planned = Plan.Of(schema, Value.Null, Parse(schema, "{'name': 'n', 'to': '/b', 'at': '13:00,1:00', 'copy_secret': 's'}")).State;
        Value observed = schema.WithDefaults(Parse(schema, "{'id': 'n', 'name': 'n', 'to': '/b', 'at': '01:00,13:00'}"));
        Snapshot applied = Snapshot.None.Applied(schema, planned, observed);

        Assert.Equal(applied, applied.Refreshed(schema, observed));
        Assert.Equal(applied.State.With("at", "02:00"), applied.Refreshed(schema, observed.With("at", "02:00")).State);
    }

    [Theory]
    [InlineData("'type': 'vxlan'", "10.0.0.1", "")]
    [InlineData("'type': 'vxlan'", "10.0.0.1/16", "gateway_ip")]
    [InlineData("'type': 'bridge', 'all_nodes': true", "10.0.0.1/16", "")]
    public void Another_subnet_replaces_a_network_unless_it_is_a_LAN(string kind, string gateway, string replacing)
    {
        Block schema = NetworkSchema.Network;
        Value config = Parse(schema, $"{{'name': 'n', {kind}, 'gateway_ip': '10.0.0.1/24'}}");

        Assert.Equal(replacing, string.Join(' ', Plan.Of(schema, schema.WithDefaults(config), config.With("gateway_ip", gateway)).Replacing));
    }

    [Fact]
    public void A_firewall_group_without_rules_differs_from_one_that_admits_nobody()
    {
        Block schema = FirewallGroupResource.Schema;
        Value open = Parse(schema, "{'name': 'g'}"), closed = schema.WithDefaults(Parse(schema, "{'name': 'g', 'allow': []}"));

        Assert.True(Plan.Of(schema, closed, open).State["allow"].IsNull);
    }

    [Fact]
    public void Every_plan_is_one_that_tofu_accepts_and_the_plan_after_its_apply_is_empty() => Assert.All(Enumerable.Range(1, 300), seed =>
    {
        var random = new RandomValues(seed, hasUnknowns: false);
        foreach (Block schema in ResourceTypes.Schemas.Values)
        {
            Snapshot stored = Snapshot.None;
            for (int round = 0; round < 2; round++)
            {
                // The daemon may answer anything, as long as it answers the same again.
                (Value config, Value observed) = (random.Config(schema), random.Object(schema));
                Value planned = Plan.Of(schema, stored.State, config).State;
                AssertValid(schema, stored.State, config, planned);
                stored = stored.Applied(schema, planned, observed);

                Assert.True(stored.State.IsKnown);
                Assert.Equal(stored.State, Plan.Of(schema, stored.State, config).State);
            }
        }
    });

    /// <summary>The rule of tofu: a configured attribute is planned with its configured value, or with its prior one.</summary>
    private static void AssertValid(Block block, Value prior, Value config, Value planned) => Assert.All(block.Fields, field =>
    {
        (Value before, Value given, Value after) = (prior[field.Name], config[field.Name], planned[field.Name]);
        if (given.IsNull || (!before.IsNull && after.Equals(before)))
        {
            return;
        }

        if (field.Element is not { } element)
        {
            Assert.Equal(given, after);
            return;
        }

        Assert.Equal(given.Items.Length, after.Items.Length);
        Assert.All(given.Items, (item, index) => AssertValid(element, before.Items.ElementAtOrDefault(index) ?? Value.Null, item, after.Items[index]));
    });
}

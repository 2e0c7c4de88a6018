using Kcore.Contracts;

namespace Kcore.SystemTests.Ui;

/// <summary>What the views of networks, firewall groups and nodes warn about and send, with made-up data.</summary>
public sealed class NetworkPageTests : PageTest
{
    [Fact]
    public async Task A_network_in_use_is_not_deleted_and_its_ports_and_addresses_are_changed()
    {
        await OpenAsync("networks/private");
        await Page.SeesAsync("11 of deleted guests", "#addresses");
        Assert.Equal("11,240", Page.Run("return ['released', 'free'].map(kind => all(`.addresses .${kind}`).length).join()"));
        await Page.SeesAsync("gone, port 80 Matches no guest", "#ports");
        await Page.PressAsync("More actions", "Delete…");
        await Page.SeesAsync("Delete or detach them first: web-01 on node-a", "dialog");
        await Page.PressAsync("Close");
        Assert.Empty(Cluster.Changes);

        await Page.PressAsync("Stop forwarding port 8081");
        await Page.FinishAsync("Stop forwarding");
        await Cluster.ChangedAsync("POST /v1/networks/private", """{"unpublish":["8081:gone:80/tcp"]}""");
        await Page.PressAsync("Reclaim…");
        await Page.FinishAsync("Reclaim");
        await Cluster.ChangedAsync("POST /v1/networks/private/reclaim");
        await Page.PressAsync("Reserve an address");
        await Page.FillAsync(("name", "next"), ("ip", "10.20.0.77"));
        await Page.FinishAsync("Reserve");
        await Cluster.ChangedAsync("POST /v1/reservations", """{"network":"private","name":"next","ip":"10.20.0.77"}""");
        await Page.PressAsync("Release");
        await Cluster.ChangedAsync("DELETE /v1/reservations/private/later");
    }

    [Fact]
    public async Task A_port_that_is_in_use_has_a_button_for_a_free_one()
    {
        await OpenAsync("vms/web-01");
        Cluster.Refusal =
            new Problem(ErrorCode.AlreadyExists, "port 8443/tcp is in use", [], Remedy.Publish(["8444:web-01:80/tcp"], "private"));
        await Page.PressAsync("Forward a port");
        await Page.FillAsync(("port", "8443"), ("to", "80"));
        await Page.PressAsync("Forward");
        await Page.SeesAsync("is in use", "dialog [role=alert]");
        await Cluster.ChangedAsync("POST /v1/networks/private", """{"publish":["8443:web-01:80"]}""");
        Cluster.Refusal = null;
        await Page.PressAsync("Use port 8444");
        await Cluster.ChangedAsync("POST /v1/networks/private", """{"publish":["8444:web-01:80"]}""");
    }

    [Fact]
    public async Task A_refusal_in_a_dialog_names_the_field_instead_of_the_flag()
    {
        await OpenAsync("networks");
        Cluster.Refusal = new Problem(
            ErrorCode.InvalidArgument, "--gateway-ip is not an address", ["--pod-cidr is for containers"],
            Remedy.Declare("kctl create network --help"));
        await Page.PressAsync("Create network");
        await Page.FillAsync(("name", "lab"));
        await Page.PressAsync("Create");
        await Page.SeesAsync("is not an address", "dialog [role=alert]");
        Assert.Equal("“Gateway and subnet” is not an address", Page.Text("dialog [role=alert]"));
    }

    [Fact]
    public async Task Groups_allow_refused_connections_and_a_guest_loses_its_last_group_only_after_a_question()
    {
        const string Update = "PATCH /v1/groups/db";
        await OpenAsync("groups/db");
        await Page.SeesAsync("admins No firewall group or guest has this name", "#rules");
        await Page.SeesAsync("leads to port 443 of db-01. Everybody may connect there.", "#rules");
        Cluster.Reply = new { Warnings = (string[])["everybody may then connect to db-01"] };
        await Page.PressAsync("Remove db-01");
        await Page.SeesAsync("may then connect to db-01", "dialog");
        Assert.Empty(Cluster.Changes);
        await Page.FinishAsync("Remove");
        await Cluster.ChangedAsync(Update, """{"removeMembers":["db-01"]}""");

        Cluster.Reply = new { };
        await Page.PressAsync("Allow wiki:22");
        await Cluster.ChangedAsync(Update, """{"allow":["wiki:22"]}""");
        await Page.PressAsync("Allow everybody");
        await Cluster.ChangedAsync(Update, """{"liftAllow":true}""");
        await Page.PressAsync("Remove admins");
        await Cluster.ChangedAsync(Update, """{"removeAllow":["admins"]}""");
        await Page.PressAsync("Add members");
        await Page.FillAsync(("members", "web-* mial"));
        Cluster.Reply = new { Warnings = (string[])["no guest matches mial yet"] };
        await Page.PressAsync("Add");
        await Page.SeesAsync("matches mial yet", ".question");
        await Page.FinishAsync("Add anyway");
        await Cluster.ChangedAsync(Update, """{"members":["web-*","mial"]}""");

        await Page.GoAsync("groups");
        await Page.PressAsync("Create firewall group");
        await Page.FillAsync(("name", "closed"), ("members", "wiki"), ("rules", "none"));
        await Page.FinishAsync("Create");
        await Cluster.ChangedAsync("POST /v1/groups", """{"name":"closed","members":["wiki"],"allow":[]}""");
    }

    [Fact]
    public async Task A_dead_node_is_removed_after_a_question_unless_it_has_returned()
    {
        await OpenAsync("nodes/node-b", MadeUpData.Outage);
        await Page.PressAsync("More actions", "Remove…");
        await Page.SeesAsync("wiki and ci-runner, with their addresses", "dialog");
        await Page.FillAsync(("confirmed", "on"));

        // The answer to the dialog's own question differs from the list that the page shows, as directly after the return of the node.
        Page.Run("Object.defineProperty(document, 'hidden', { value: true })");
        Cluster.Edit(Routes.Nodes, nodes => nodes[1]!["status"] = "alive");
        await Page.PressAsync("Remove");
        await Page.SeesAsync("is online again", "dialog");
        Assert.Empty(Cluster.Changes);
        Cluster.Edit(Routes.Nodes, nodes => nodes[1]!["status"] = "dead");
        await Page.FinishAsync("Remove");
        await Cluster.ChangedAsync("DELETE /v1/nodes/node-b?force=true");
    }
}

using System.Text.Json.Nodes;
using Kcore.Contracts;

namespace Kcore.SystemTests.Ui;

/// <summary>A user who accepts what the web UI offers gets a usable result, and does no harm. With made-up data.</summary>
public sealed class PreselectionTests : PageTest
{
    [Fact]
    public async Task A_new_VM_needs_a_login_and_only_an_accepted_key_is_remembered_for_its_user()
    {
        await OpenAsync("vms");
        await Page.PressAsync("Create VM");
        await Page.FillAsync(("system", "debian-13"), ("name", "web-01"));
        Appearance.Desktop.Show(Page, "first vm");
        await Page.PressAsync("Create VM");
        await Page.FindsAsync("[name=keys]:focus");
        Cluster.Refusal = new Problem(ErrorCode.InvalidArgument, "this is a private key", [], null);
        await Page.FillAsync(("keys", "-----BEGIN"));
        await Page.PressAsync("Create VM");
        await Page.SeesAsync("private key", "dialog");
        Assert.Equal("", await RememberedAsync());

        Cluster.Refusal = null;
        await Page.FillAsync(("system", "debian-13"), ("name", "web-01"), ("keys", "ssh-ed25519 A b"));
        await Page.FinishAsync("Create VM");
        await Page.SeesAsync("debian@10.20.0.11", "#access code");
        Appearance.Desktop.Show(Page, "first vm page");
        Assert.Equal("ssh-ed25519 A b", await RememberedAsync());
        Cluster.Edit(Routes.WhoAmI, user => user["name"] = "tom");
        Assert.Equal("", await RememberedAsync());

        async Task<object?> RememberedAsync()
        {
            await Page.Driver.Navigate().RefreshAsync();
            await Page.GoAsync("vms");
            await Page.PressAsync("Create VM");
            await Page.FindsAsync("[name=keys]");
            return Page.Run("return all('[name=keys]')[0].value");
        }
    }

    [Fact]
    public async Task A_new_VM_waits_for_its_upload_and_gets_no_other_image_if_that_fails()
    {
        await OpenAsync("vms");
        string file = Path.Combine(Cluster.Directory, "setup.iso");
        await File.WriteAllTextAsync(file, "a");
        await Page.PressAsync("Create VM");
        await Page.SeesAsync("Every operator can use it.", ".tile.upload");
        await Page.FillAsync(("system", "debian-13"), ("name", "new"), ("password", "secret"));
        Cluster.Refusal = new Problem(ErrorCode.AlreadyExists, "another image has this name", [], null);
        await Page.ChooseFileAsync(file);
        await Page.SeesAsync("has this name", ".tile.upload");
        await Page.PressAsync("Create VM");
        await Page.FindsAsync("[name=image]:invalid:focus");

        var answer = new TaskCompletionSource();
        (Cluster.Refusal, Cluster.Delay) = (null, answer.Task);
        Cluster.Reply = new { Id = "1", ReceivedBytes = 1, Image = new { Name = "setup-copy2.iso", Kind = "iso" } };
        await Page.PressAsync("Upload as setup-copy2.iso");
        await Page.SeesAsync("Waiting for the upload of setup-copy2.iso", "dialog:has([type=submit]:disabled)");
        Appearance.Desktop.Show(Page, "waiting vm");
        answer.SetResult();
        await Page.FinishAsync("Create VM");
        string created = Assert.Single(Cluster.Changes, change => change.StartsWith("POST /v1/vms ", StringComparison.Ordinal));
        Assert.Contains("""isos":[{"image":"setup-copy2.iso"}]""", created, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Backups_fit_the_zone_and_the_VMs_of_the_user()
    {
        await OpenAsync("backups");
        Cluster.Edit(Routes.Backups, all => (all[0]!["timeZone"], all[0]!["next"]) = ("UTC", "2020-03-02T01:00:00Z"));
        Page.Driver.ExecuteCdpCommand("Emulation.setTimezoneOverride", new Dictionary<string, object?> { ["timezoneId"] = "Asia/Tokyo" });
        await Page.Driver.Navigate().RefreshAsync();
        await Page.SeesAsync("01:00 (UTC) · Next: Mar 2, 2020 10:00 your time (Asia/Tokyo)");
        await Page.PressAsync("Add schedule");
        await Page.SeesAsync("--time-zone Asia/Tokyo", "dialog");

        // This VM is off, and must not boot with the disk.
        await Page.PressAsync("Cancel", "Restore windows");
        await Page.SeesAsync("runs the same services and jobs", "dialog");
        await Page.FillAsync(("how", "disk"));
        await Page.FindsAsync("[name=attachTo]:invalid");

        Cluster.LogInAs("operator");
        Cluster.Edit(Routes.WhoAmI, user => user["vms"] = new JsonArray("web-*"));
        Cluster.Edit(Routes.Backups, all => all[0]!["vms"]!.AsArray().RemoveAll(vm => (string?)vm!["vm"] is not ("web-01" or "web-02")));
        await Page.Driver.Navigate().RefreshAsync();
        await Page.PressAsync("Back up my VMs now");
        await Cluster.ChangedAsync("POST /v1/backups/nightly/run", """{"vms":["web-01","web-02"]}""");
    }
}

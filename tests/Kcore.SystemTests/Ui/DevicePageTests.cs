using System.Text.Json.Nodes;

namespace Kcore.SystemTests.Ui;

/// <summary>What the views of devices show and send, with made-up data.</summary>
public sealed class DevicePageTests : PageTest
{
    [Fact]
    public async Task A_whole_disk_is_attached_after_a_warning_and_a_missing_stick_is_detached()
    {
        const string Stick = """{"id":"usb-1","kind":"usb","node":"node-a","name":"Stick","state":"Missing","reason":"it is not plugged in"}""";
        await OpenAsync("vms/web-01/hardware", cluster =>
        {
            MadeUpData.Office(cluster);
            cluster.Edit("/v1/vms/web-01", vm => vm["devices"] = new JsonArray(JsonNode.Parse(Stick)));
        });
        await Page.SeesAsync("Missing it is not plugged in", "#devices");

        Cluster.Reply = new { Name = "WDC WD40EFRX", Reason = "the guest gets it at its next start" };
        await Page.PressAsync("Attach a device");
        await Page.SeesAsync("Choose a device", "dialog");
        await Page.FillAsync(("id", "disk-ata-WDC_1"));
        await Page.SeesAsync("Backups and snapshots of the VM lack this data", "dialog");
        await Page.FinishAsync("Attach");
        await Cluster.ChangedAsync("POST /v1/vms/web-01/devices", """{"id":"disk-ata-WDC_1"}""");

        await Page.PressAsync("Detach usb-1");
        await Page.FinishAsync("Detach");
        await Cluster.ChangedAsync("DELETE /v1/vms/web-01/devices?id=usb-1");
    }
}

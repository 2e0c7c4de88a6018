using Kcore.Contracts;
using Kcore.TestKit;

namespace Kcore.SystemTests.Ui;

/// <summary>Images and uploads whose node is dead, with made-up data.</summary>
public sealed class ImagePageTests : PageTest
{
    [Fact]
    public async Task The_image_of_a_dead_node_is_deleted_and_its_upload_begins_anew()
    {
        await OpenAsync("vms");
        Cluster.Answer(Routes.Images, new[] { new ImageInfo("a.iso", "ab", "Unavailable", 512, "", "node-b", null) });
        await Page.GoAsync("images");
        await Page.SeesAsync("Unavailable", "#images");
        await Page.MissesAsync("Create VM", "#images");
        await Page.PressAsync("Delete a.iso");
        await Page.FinishAsync("Delete");
        Assert.Equal("DELETE /v1/images/a.iso?sha256=ab ", Assert.Single(Cluster.Changes));

        string file = Path.Combine(Cluster.Directory, "a.iso");
        await File.WriteAllTextAsync(file, "a");
        var answer = new TaskCompletionSource();
        (Cluster.Delay, Cluster.Reply) = (answer.Task, new { Id = "1@node-b", Node = "node-b", ReceivedBytes = 0 });
        await Page.PressAsync("Upload");
        await Page.ChooseFileAsync(file);
        await Until.SeenAsync(Browser.Timeout, "the upload begins", () => Task.FromResult(NamesItsNode() is [false] ? null : "no"));

        // Shortens the pauses between the attempts.
        Page.Run("const later = setTimeout; window.setTimeout = (act, pause) => later(act, pause / 50)");
        Cluster.Refusal = new Problem(ErrorCode.Unavailable, "node node-b cannot be reached", [], null);
        answer.SetResult();
        await Until.SeenAsync(Browser.Timeout, "the upload tries its node, and then any", () =>
            Task.FromResult(NamesItsNode() is [false, true, .., false] ? null : string.Join('\n', Cluster.Changes)));
        Assert.All(Page.Errors(), error => Assert.Contains(Routes.FileUploads, error, StringComparison.Ordinal));
    }

    private bool[] NamesItsNode() =>
    [
        .. from change in Cluster.Changes
           where change.StartsWith("POST /v1/uploads ", StringComparison.Ordinal)
           select change.Contains("node-b", StringComparison.Ordinal),
    ];
}

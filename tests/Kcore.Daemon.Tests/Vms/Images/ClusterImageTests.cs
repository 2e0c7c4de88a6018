using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Vms.Images;
using static Kcore.Daemon.Tests.Vms.Images.Refusals;

namespace Kcore.Daemon.Tests.Vms.Images;

public sealed class ClusterImageTests : IAsyncLifetime
{
    private const string Name = "base.raw";

    private static readonly byte[] Old = ImageLab.Disk(1 << 20), New = ImageLab.Disk(1 << 20, seed: 2);

    private readonly LabCatalog _catalog = new();
    private ImageLab _a = null!, _b = null!;

    public async ValueTask InitializeAsync()
    {
        (_a, _b) = (await ImageLab.MakeAsync(), await ImageLab.MakeAsync());
        (_a.Peers, _b.Peers) = (new LabPeers([_a, _b], _catalog, 0), new LabPeers([_a, _b], _catalog, 1));
        (_a.Node, _b.Node) = ("node-0", "node-1");
        _a.Restart();
        _b.Restart();
    }

    public async ValueTask DisposeAsync()
    {
        await _a.DisposeAsync();
        await _b.DisposeAsync();
    }

    [Fact]
    public async Task An_image_that_is_deleted_while_a_node_asks_for_it_is_refused()
    {
        await PullAsync(_a, Old);
        CachedImage image = await _a.EnsureAsync(Name);
        File.Delete(image.Path);

        Assert.Throws<RefusedException>(() => _a.Store.Offered(Name));
        Assert.Throws<RefusedException>(() => image.IsIso());
        Assert.Throws<RefusedException>(() => image.Read(DiskBlocks.DataBytes));
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task A_node_that_was_away_uses_what_was_pulled_meanwhile(bool isDeleted, bool isChanged)
    {
        await PullAsync(_a, Old);
        await UsesAsync(_b, Name, Old);
        _catalog.Dead = _b;
        await (isDeleted ? _a.Store.DeleteEverywhereAsync("BASE.raw ", null, default) : Task.CompletedTask);
        await PullAsync(_a, isChanged ? New : Old);
        _catalog.Dead = null;

        await UsesAsync(_b, Name, isChanged ? New : Old);
        await UsesAsync(_a, Name, isChanged ? New : Old);
        Assert.Equal(_a.Files(), _b.Files());
    }

    [Fact]
    public async Task The_image_of_a_dead_node_is_unavailable_and_can_be_deleted()
    {
        CachedImage image = await PullAsync(_b, Old);
        Gossip();
        _catalog.Dead = _b;

        Assert.EndsWith("that has it answers: node-1", (await RefusedAsync(_a.EnsureAsync(Name))).Message, StringComparison.Ordinal);
        Assert.Equal(["node-1"], await _a.Store.DeleteEverywhereAsync(image.Sha256[..12], null, default));
        Assert.Empty(_catalog.Images.FinishedBefore(DateTimeOffset.MaxValue));

        _catalog.Dead = null;
        Assert.StartsWith("there is no image", (await RefusedAsync(_a.EnsureAsync(Name))).Message, StringComparison.Ordinal);
        Gossip();
        Assert.Empty(_b.Files());
        Assert.Single(_catalog.Images.FinishedBefore(DateTimeOffset.MaxValue));
    }

    [Fact]
    public async Task A_deletion_spares_content_that_its_node_has_not_seen()
    {
        await PullAsync(_b, New);
        _catalog.Dead = _b;
        await PullAsync(_a, Old);
        await _a.Store.DeleteEverywhereAsync(Name, null, default);

        await UsesAsync(_b, Name, New);
    }

    [Fact]
    public async Task Different_images_from_a_partition_are_refused_until_one_is_deleted()
    {
        await PullAsync(_b, New);
        _catalog.Dead = _b;
        CachedImage wrong = await PullAsync(_a, Old);
        _catalog.Dead = null;
        Gossip();

        Assert.Contains("2 different images", (await RefusedAsync(_a.EnsureAsync(Name))).Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<RefusedException>(() => _a.Store.DeleteEverywhereAsync(Name, null, default));
        Assert.Equal(wrong, await _a.EnsureAsync(Name, wrong.Sha256));
        await _b.Store.DeleteEverywhereAsync(Name, wrong.Sha256, default);
        await UsesAsync(_a, Name, New);
    }

    [Fact]
    public async Task An_image_from_another_source_gets_another_name()
    {
        await PullAsync(_a, Old);
        CachedImage second = await PullAsync(_b, New);

        await UsesAsync(_b, Name, Old);
        await UsesAsync(_a, second.Name, New);
    }

    [Fact]
    public async Task A_pull_from_the_publisher_renews_all_nodes()
    {
        _a.Publish("linux", Old);
        File.Copy(_a.At("images.d/linux.yaml"), _b.At("images.d/linux.yaml"));
        await UsesAsync(_a, "linux", Old);
        await UsesAsync(_b, "linux", Old);

        _a.Publish("linux", New);
        await _a.Store.EnsureAsync(new ImageRequest("linux", null, null, null) { IsRefresh = true }, null, default);
        await UsesAsync(_a, "linux", New);
        await UsesAsync(_b, "linux", New);
        Assert.Equal(_a.Files(), _b.Files());
    }

    [Fact]
    public async Task A_VM_from_a_path_changes_no_image_of_the_cluster()
    {
        await PullAsync(_a, Old);
        await File.WriteAllBytesAsync(_a.At(Name), New);
        await File.WriteAllBytesAsync(_b.At(Name), Old);
        await _a.EnsureAsync(_a.At(Name), caller: ImageLab.Self);
        await _a.EnsureAsync(_b.At(Name), caller: ImageLab.Self);

        await UsesAsync(_b, Name, Old);
        Assert.Equal(_a.At(Name), Assert.Single(_a.Store.List(onlyOffered: true)).Source);
        await PullAsync(_a, New);
        Assert.Equal(Name, Assert.Single(_a.Store.List()).Name);
    }

    [Fact]
    public async Task The_same_path_on_another_host_replaces_nothing()
    {
        await PullAsync(_a, Old);
        await UsesAsync(_b, Name, Old);
        await File.WriteAllBytesAsync(_a.At(Name), New);
        CachedImage second = await _b.Store.OfferAsync(await _b.EnsureAsync(_a.At(Name), caller: ImageLab.Self), default);

        await UsesAsync(_a, Name, Old);
        await UsesAsync(_a, second.Name, New);
    }

    [Fact]
    public async Task A_new_name_in_the_catalogue_deletes_no_file_of_a_user()
    {
        CachedImage own = await PullAsync(_b, Old);
        _a.Publish(Name, New);
        File.Copy(_a.At($"images.d/{Name}.yaml"), _b.At($"images.d/{Name}.yaml"));
        await UsesAsync(_a, Name, New);

        await UsesAsync(_b, Name, New);
        await UsesAsync(_b, ImageFolder.Distinct(Name, own.Sha256), Old);
    }

    [Fact]
    public async Task A_VM_with_an_older_digest_does_not_undo_the_latest_pull()
    {
        _a.Publish("linux", Old);
        File.Copy(_a.At("images.d/linux.yaml"), _b.At("images.d/linux.yaml"));
        await UsesAsync(_a, "linux", Old);
        await UsesAsync(_b, "linux", Old);
        _a.Publish("linux", New);
        await _a.Store.EnsureAsync(new ImageRequest("linux", null, null, null) { IsRefresh = true }, null, default);

        Assert.Equal(ImageLab.Sha256(Old), (await _a.EnsureAsync("linux", ImageLab.Sha256(Old))).Sha256);
        await UsesAsync(_a, "linux", New);
    }

    [Fact]
    public async Task A_node_that_has_just_started_waits_for_the_catalog()
    {
        await PullAsync(_a, Old);
        await UsesAsync(_b, Name, Old);
        ClusterImages stored = _catalog.Images;
        await PullAsync(_a, New);
        (_catalog.Images, _catalog.Missed) = (stored, _catalog.Images);

        await UsesAsync(_b, Name, New);
    }

    [Fact]
    public void An_upload_on_a_node_whose_clock_is_behind_outlives_an_earlier_deletion()
    {
        var image = new ImageFact(Name, ImageLab.Sha256(Old), 1, 5000, 1, IsIso: false);
        var cluster = new ClusterImages([], ClusterImages.None.Deletions.Add(ClusterImages.DeletionOf(image), 9000));

        Assert.True(cluster.IsDeleted(image));
        Assert.False(cluster.IsDeleted(image with { Edition = cluster.NextEdition(DateTimeOffset.UnixEpoch) }));
    }

    private static async Task<CachedImage> PullAsync(ImageLab lab, byte[] disk)
    {
        await File.WriteAllBytesAsync(lab.At(Name), disk);
        return await lab.Store.OfferAsync(await lab.EnsureAsync(lab.At(Name), caller: ImageLab.Self), default);
    }

    private async Task UsesAsync(ImageLab lab, string name, byte[] disk)
    {
        Assert.Equal(ImageLab.Sha256(disk), (await lab.EnsureAsync(name)).Sha256);
        Gossip();
    }

    private void Gossip() => _catalog.Images = _catalog.Images with
    {
        Published = [.. new[] { _a, _b }.SelectMany((lab, i) => lab.Store.Facts().Select(image => new HeldImage($"node-{i}", image)))],
    };
}

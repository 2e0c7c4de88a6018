using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Reconciliation;

namespace Kcore.Daemon.Vms.Images;

/// <summary>Makes a name stand for the same content on all nodes.</summary>
internal sealed partial class ImageStore
{
    /// <summary>Is replaced when <see cref="Facts"/> may have changed.</summary>
    public Published<object> Changes { get; } = new(new());

    private ClusterImages Cluster => peers?.Known ?? ClusterImages.None;

    /// <summary>The images that this node offers.</summary>
    public IEnumerable<ImageFact> Facts() =>
        from own in Own()
        where own.Name.IsOffered
        select own.Image.FactOf(own.Name) with { IsIso = KindOf(Folder().ToCached(own.Image, own.Name).Path) == UploadKinds.Iso };

    /// <summary>Returns the other nodes that have an image, also dead ones.</summary>
    public async Task<IEnumerable<HeldImage>> HoldersAsync(string name, CancellationToken token) =>
        [.. (await OffersAsync(name, token)).Select(offer => offer.ToHeld()), .. Cluster.Held.Where(held => held.Image.HasName(name))];

    /// <summary>
    /// Lets operators and other nodes use an image. On all nodes, it replaces older versions from the same source, and gets a distinct
    /// name beside an image from another source.
    /// </summary>
    /// <param name="keepsName">True if the user has named the image, and not its source.</param>
    public async Task<CachedImage> OfferAsync(CachedImage image, CancellationToken token, bool keepsName = false)
    {
        await CatchUpAsync(token);
        if (Folder().Find(image.Name) is not ({ } record, { IsOffered: false } name) || record.Sha256 != image.Sha256)
        {
            return image;
        }

        string wanted = keepsName || name.Source.EndsWith(name.Name, StringComparison.Ordinal)
            ? name.Name
            : name.Name.Replace(ImageFolder.Distinct("", image.Sha256), "", StringComparison.Ordinal);
        var offered = new ImageName(wanted, name.Source) { IsPrivate = false, Node = node };
        ImageFact[] others =
        [
            .. (await HoldersAsync(wanted, token)).Select(held => held.Image)
                .Concat(Own().Select(own => own.Image.FactOf(own.Name with { Node = own.Name.Node ?? node })))
                .Where(other => other.HasName(wanted) && other.Sha256 != image.Sha256),
        ];
        if (IsAlias(wanted) || !others.All(other => others.Any(i => i.Sha256 == other.Sha256 && i.Source == offered.HashSource())))
        {
            offered = offered with { Name = ImageFolder.Distinct(wanted, image.Sha256) };
        }
        else
        {
            await DeleteOnAllAsync(others, token);
        }

        image = Folder().Publish(record, offered, isAlias: false, disk: null) ?? image;
        Folder().Remove((i, n) => i.Sha256 == record.Sha256 && n == name);
        return Changed(image);
    }

    /// <summary>Deletes an image on all nodes. Those that are away delete it when they return.</summary>
    /// <param name="sha256">Spares other content with this name. Needed if there is any, except for a name of the catalogue.</param>
    /// <returns>The nodes that had it.</returns>
    /// <inheritdoc cref="Delete" path="/exception"/>
    public async Task<IEnumerable<string>> DeleteEverywhereAsync(string nameOrSha, string? sha256, CancellationToken token)
    {
        await CatchUpAsync(token);
        string name = CheckNotPulled(nameOrSha);
        HeldImage[] all =
            [.. Own().Select(own => new HeldImage(node, own.Image.FactOf(own.Name))), .. await HoldersAsync(name, token), .. Cluster.Held];
        HeldImage[] meant = [.. ImageFolder.Meant(name, all, h => h.Image).Where(h => h.Image.Sha256 == (sha256 ?? h.Image.Sha256))];
        _ = ClusterImages.Choose(meant, IsAlias(name));
        if (!(Directory.Exists(_directory) && Folder().RemoveParts(name)) && meant is [])
        {
            throw NotCached(name, "no other node offers it; --target-node deletes an image that is private to a node");
        }

        await DeleteOnAllAsync([.. meant.Select(held => held.Image)], token);
        if (meant.Any(held => held.Node != node))
        {
            events.Add(EventTypes.ImageDeleted, $"image {meant[0].Image.Name} was deleted on all nodes");
        }

        return meant.Select(held => held.Node).Distinct(StringComparer.Ordinal).Order(StringComparer.Ordinal);
    }

    private Task CatchUpAsync(CancellationToken token) => peers?.CatchUpAsync(token) ?? Task.CompletedTask;

    /// <summary>Removes the images that the cluster has deleted, and returns the others.</summary>
    private (ImageRecord Image, ImageName Name)[] Own()
    {
        ClusterImages cluster = Cluster;
        Remove((image, name) => name.IsOffered && cluster.IsDeleted(image.FactOf(name)));
        return Directory.Exists(_directory) ? Folder().Names() : [];
    }

    private void Remove(Func<ImageRecord, ImageName, bool> isMeant)
    {
        foreach (ImageName name in Directory.Exists(_directory) ? Folder().Remove(isMeant) : [])
        {
            events.Add(EventTypes.ImageDeleted, $"image {Changed(name).Name} was deleted from the cache of node {node}");
        }
    }

    private T Changed<T>(T result)
    {
        Changes.Replace(new());
        return result;
    }

    private async Task DeleteOnAllAsync(ImageFact[] images, CancellationToken token)
    {
        long edition = images.Select(image => image.Edition).Append(Cluster.NextEdition(time.GetUtcNow())).Max();
        foreach (string deletion in images.Select(ClusterImages.DeletionOf).Distinct(StringComparer.Ordinal))
        {
            await (peers?.DeleteAsync(deletion, edition, token) ?? Task.CompletedTask);
        }

        Remove((own, name) => images.Any(image => image.Sha256 == own.Sha256 && image.HasName(name.Name)));
    }

    private async Task<ImmutableArray<OfferedImage>> OffersAsync(string name, CancellationToken token)
    {
        ImmutableArray<OfferedImage> offers = peers is null ? [] : await peers.FindAsync(name, token);
        ClusterImages cluster = Cluster;
        return offers.RemoveAll(o =>
            o.Image is not { Names: [_], SizeBytes: > 0 } || !ImageFolder.IsDigest(o.Image.Sha256) || cluster.IsDeleted(o.ToHeld().Image));
    }

    /// <summary>Finds the image that a name stands for. If this node has it, no other node is asked.</summary>
    /// <exception cref="RefusedException">The name stands for several images, for another one, or for an unavailable one.</exception>
    private async Task<Located> LocateAsync(ImageQuery query, CatalogueImage? alias, CancellationToken token)
    {
        await CatchUpAsync(token);

        // The catalogues of nodes can differ, for example by their architecture.
        ImageDigest? digest = query.Sha256 ?? alias?.Digest;
        bool IsMeant(ImageFact image) =>
            digest is not null ? image.Sha256 == digest.Hex : alias is null || image.Source == ImageFact.HashOf(alias.Url.AbsoluteUri);

        List<HeldImage> named = [.. Cluster.Held.Where(held => held.Image.HasName(query.Image) && IsMeant(held.Image))];
        (ImageRecord? own, ImageName? name) = ImageFolder.Meant(query.Image, Own(), o => o.Image.FactOf(o.Name)).FirstOrDefault();
        if (own is not null && query.Accepts(own) && (named is [] || IsMeant(own.FactOf(name))))
        {
            named.Add(new HeldImage(node, own.FactOf(name)));
        }

        if (own is not null && ClusterImages.Choose(named, alias is not null) == own.Sha256)
        {
            return new Located(Folder().ToCached(own, name), []);
        }

        OfferedImage[] offers =
        [
            .. (await OffersAsync(query.Image, token))
                .Where(o => query.Accepts(o.Image) && (digest is null ? IsMeant(o.ToHeld().Image) : o.Image.HasDigest(digest))),
        ];
        named.AddRange(offers.Select(offer => offer.ToHeld()));
        string? chosen = ClusterImages.Choose(named, alias is not null);
        if (own is not null && chosen is null && alias is null)
        {
            query.CheckAll(own);
        }

        offers = Array.FindAll(offers, offer => offer.Image.Sha256 == chosen);
        return chosen is null || offers is not [] || alias is not null ? new Located(null, [.. offers]) : throw Errors.Precondition(
            $"image {query.Image} is unavailable, because no node that has it answers: {ClusterImages.NodesOf(named)}",
            Remedy.ListNodes, "if none of them returns, delete the image, and upload or pull it again");
    }

    /// <param name="Own">The image in the cache, if it is the right one.</param>
    /// <param name="Offers">Otherwise, the nodes that can send it.</param>
    private sealed record Located(CachedImage? Own, ImmutableArray<OfferedImage> Offers);
}

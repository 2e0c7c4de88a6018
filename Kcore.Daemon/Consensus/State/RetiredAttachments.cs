using Kcore.Daemon.Catalog.Facts;

namespace Kcore.Daemon.Consensus.State;

/// <summary>
/// Remembers released attachments, so that a delayed duplicate of their allocation request is refused. An entry is kept until every request from before the
/// release has expired. Therefore the table never holds more entries than there are releases within one request lifetime.
/// </summary>
internal sealed class RetiredAttachments
{
    /// <summary>Used instead of a log index for an entry that is kept until its network is deleted.</summary>
    public const ulong Undated = 0;

    private readonly SortedDictionary<AttachmentId, (NetworkUid Network, ulong Index)> _rows = [];
    private readonly SortedSet<(ulong Index, AttachmentId Attachment)> _byAge = [];

    public int Count => _rows.Count;

    public IReadOnlyCollection<KeyValuePair<AttachmentId, (NetworkUid Network, ulong Index)>> Rows => _rows;

    public bool Contains(AttachmentId attachment) => _rows.ContainsKey(attachment);

    /// <param name="attachment">The attachment, which never gets an address again.</param>
    /// <param name="network">The network on which the address was requested.</param>
    /// <param name="index">The log index of the release, or <see cref="Undated"/>.</param>
    /// <returns>False if the attachment is already in the table.</returns>
    public bool TryAdd(AttachmentId attachment, NetworkUid network, ulong index)
    {
        if (!_rows.TryAdd(attachment, (network, index)))
        {
            return false;
        }

        if (index != Undated)
        {
            _byAge.Add((index, attachment));
        }

        return true;
    }

    /// <summary>Removes the attachments that were released before <paramref name="index"/>.</summary>
    public void ForgetBefore(ulong index)
    {
        while (_byAge.Count > 0 && _byAge.Min.Index < index)
        {
            Remove(_byAge.Min.Attachment);
        }
    }

    /// <summary>Removes the attachments of a deleted network. All requests on such a network are refused anyway.</summary>
    public void ForgetOn(NetworkUid network)
    {
        foreach (AttachmentId attachment in _rows.Where(row => row.Value.Network == network).Select(row => row.Key).ToArray())
        {
            Remove(attachment);
        }
    }

    private void Remove(AttachmentId attachment)
    {
        _rows.Remove(attachment, out (NetworkUid Network, ulong Index) row);
        _byAge.Remove((row.Index, attachment));
    }
}

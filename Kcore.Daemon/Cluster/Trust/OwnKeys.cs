using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Kcore.Gossip.Wire.Sealing;
using Microsoft.Extensions.Logging;

namespace Kcore.Daemon.Cluster.Trust;

/// <summary>The keys of this node: their file, and the key ring that encrypts and decrypts with them. All changes go through this class.</summary>
/// <param name="path">The path of the key file.</param>
/// <param name="content">Its content.</param>
/// <param name="ring">The key ring, which already has this content.</param>
/// <param name="logger">The log.</param>
internal sealed partial class OwnKeys(string path, RingContent content, KeyRing ring, ILogger logger) : IFindingSource
{
    private readonly Lock _turn = new();

    /// <summary>The keys, and the reason if they could not be stored.</summary>
    public Published<KeyStatus> Status { get; } = new(new KeyStatus(content, null));

    public RingContent Content => Status.Current.Content;

    public IEnumerable<Finding> Findings => Status.Current.Fault is { } fault
        ? [FindingKinds.KeysNotStored.For(
            $"the cluster keys could not be stored in {path}, so a key rotation cannot continue: {fault}",
            Remedy.Run("kctl cluster keys"))]
        : [];

    /// <summary>
    /// Replaces the keys. They are first stored, then applied to the key ring, then published. A crash therefore never loses a key that other nodes rely on.
    /// </summary>
    /// <returns>False if they could not be stored, or if <paramref name="from"/> is outdated. Nothing has then changed.</returns>
    public bool TryChange(RingContent from, RingContent to)
    {
        lock (_turn)
        {
            if (!ReferenceEquals(from, Content))
            {
                return false;
            }

            try
            {
                ClusterKeyFile.Write(path, to);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                if (Status.Current.Fault != e.Message)
                {
                    Log.NotStored(logger, path, e.Message);
                    Status.Replace(Status.Current with { Fault = e.Message });
                }

                return false;
            }

            to.ApplyTo(ring);
            Status.Replace(new KeyStatus(to, null));
            return true;
        }
    }

    /// <summary>Like <see cref="TryChange"/>, for a change that fits any present keys.</summary>
    /// <param name="change">Returns its argument if nothing changes.</param>
    public bool TryAdopt(Func<RingContent, RingContent> change)
    {
        lock (_turn)
        {
            RingContent next = change(Content);
            return ReferenceEquals(next, Content) || TryChange(Content, next);
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1185, LogLevel.Error, "The cluster keys could not be stored in {Path}, so a key rotation cannot continue: {Cause}")]
        public static partial void NotStored(ILogger logger, string path, string cause);
    }
}

/// <summary>The keys of this node.</summary>
/// <param name="Content">The keys.</param>
/// <param name="Fault">Why the last change could not be stored. Null if it was stored.</param>
internal sealed record KeyStatus(RingContent Content, string? Fault);

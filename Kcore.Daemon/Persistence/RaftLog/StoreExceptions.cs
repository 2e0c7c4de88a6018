namespace Kcore.Daemon.Persistence.RaftLog;

/// <summary>The store lost or changed data that it had acknowledged. The node can only rejoin as a new member.</summary>
public sealed class CorruptStoreException(string message) : Exception(message);

/// <summary>The store was copied from another node or machine. A node that used it would act under the identity of another member.</summary>
public sealed class ForeignStoreException(string message) : Exception(message);

/// <summary>
/// The data was written by a newer version of Kcore and is intact. This version must neither skip it nor treat it as damaged. Otherwise this member's
/// state would differ from what the other members expect. The newer version can read it.
/// </summary>
/// <param name="what">The data that cannot be read, as the beginning of a sentence.</param>
public sealed class NewerVersionException(string what)
    : Exception($"{what} was written by a newer version of Kcore: upgrade kcored on this node, it then goes on by itself");

/// <summary>Another process uses the store.</summary>
public sealed class StoreBusyException(string message) : IOException(message);

/// <summary>The disk is full. Data that was durable before is not affected.</summary>
public sealed class DiskFullException(string message) : IOException(message);

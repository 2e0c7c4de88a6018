using System.Net;

namespace Kcore.Daemon.Catalog.Facts;

/// <summary>The addresses that a guest in a LAN was last seen to use. It can claim any, so no rule, route or name may use them.</summary>
/// <param name="IsDefended">The guest still answers for <paramref name="V4"/>, although the catalog has it for another guest too.</param>
/// <param name="IsLeased">The guest has asked a DHCP server for <paramref name="V4"/> since its start. Otherwise it may be static.</param>
internal readonly record struct LearntAddresses(IPAddress? V4, IPAddress? V6 = null, bool IsDefended = false, bool IsLeased = false);

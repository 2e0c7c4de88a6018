namespace Kcore.Contracts;

/// <summary>A floating address, and the guest that has announced it last.</summary>
/// <param name="Nic">The name of the guest's NIC.</param>
/// <param name="Node">The node of the NIC.</param>
/// <param name="Health">State of the node, as in <see cref="NetworkNode.Health"/>.</param>
/// <param name="AssignedTo">Another NIC that has got the address since. Hosts then send the packets to that NIC. Null if there is none.</param>
public sealed record FloatingAddressInfo(string Address, string Nic, string Node, string Health, string? AssignedTo = null);

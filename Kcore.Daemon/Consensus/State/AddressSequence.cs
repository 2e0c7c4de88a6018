namespace Kcore.Daemon.Consensus.State;

/// <summary>
/// The order in which the addresses of an IPv4 subnet are allocated, as ordinals from 0. It begins with network + 2 and ends before the broadcast address. The
/// address network + 1 comes last, because it is commonly used for a router, but must still be usable.
/// </summary>
internal readonly record struct AddressSequence
{
    private readonly uint _network;

    public AddressSequence(uint network, int prefixLength)
    {
        _network = network;
        Count = (1L << (32 - prefixLength)) - 2;
    }

    /// <summary>Number of host addresses, without the network and broadcast addresses.</summary>
    public long Count { get; }

    public uint AddressAt(long ordinal) => (uint)(_network + (ordinal == Count - 1 ? 1 : ordinal + 2));

    /// <summary>The ordinal of <paramref name="address"/>, or −1 if it is not a host address of the subnet.</summary>
    public long OrdinalOf(uint address)
    {
        long offset = (long)address - _network;
        return offset < 1 || offset > Count ? -1 : offset == 1 ? Count - 1 : offset - 2;
    }
}

using System.Runtime.InteropServices;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Route;

// The filter that closes the port of a guest while no nftables rule marks its frames (linux/pkt_cls.h, linux/filter.h).
public sealed partial class RouteBatch
{
    /// <summary>
    /// A priority of its own, because the filters of one priority must be of one kind, and ETH_P_ALL in network byte order.
    /// </summary>
    internal const uint GateFilter = ((KcoreMark.LinkGroup - 1) << 16) | 0x0300;

    /// <summary>
    /// Drops the frames that leave through a link, unless they have this packet mark, resolve an address, or continue a TCP connection.
    /// Needs <see cref="AddFilterHooks"/>. Fails with ENOENT if the kernel lacks the classifier bpf.
    /// </summary>
    public int AddGate(int linkIndex, uint mark)
    {
        // TCA_BPF_OPS_LEN, TCA_BPF_OPS and TCA_BPF_FLAGS. With TCA_BPF_FLAG_ACT_DIRECT, the result of the program is the verdict.
        const ushort Length = 4, Instructions = 5, Flags = 8;
        CheckIndex(linkIndex);
        Instruction[] program = GateProgram(mark);
        return Add("add the filter that closes a port without rules", linkIndex, NewFilter, CreateNew, (ref writer) =>
        {
            PutTcBody(ref writer, linkIndex, handle: 1, Outgoing, GateFilter);
            writer.PutString(TcKind, "bpf");
            NestToken options = writer.BeginNested(TcOptions, marked: false);
            writer.Put(Length, BitConverter.GetBytes((ushort)program.Length));
            writer.Put(Instructions, MemoryMarshal.AsBytes(program.AsSpan()));
            writer.PutUInt32(Flags, 1);
            writer.EndNested(options);
        });
    }

    /// <summary>Reverses <see cref="AddGate"/>. Fails with ENOENT if the link has no such filter.</summary>
    public int DeleteGate(int linkIndex)
    {
        CheckIndex(linkIndex);
        return Add("delete the filter that closes a port without rules", linkIndex, DelFilter, 0, (ref writer) =>
            PutTcBody(ref writer, linkIndex, 0, Outgoing, GateFilter));
    }

    /// <summary>Offsets count from the Ethernet header. A jump names the number of instructions that it skips.</summary>
    private static Instruction[] GateProgram(uint mark)
    {
        const ushort LoadWord = 0x20, LoadHalf = 0x28, LoadByte = 0x30, LoadByteAfterHeader = 0x50, LoadHeaderLength = 0xb1;
        const ushort IfEqual = 0x15, IfAtLeast = 0x35, IfAnyBit = 0x45, Return = 0x06;

        // SKF_AD_PROTOCOL and SKF_AD_MARK, and the verdicts TC_ACT_UNSPEC, which leaves the frame to other filters, and TC_ACT_SHOT.
        const uint Protocol = 0xffff_f000, Mark = Protocol + 20, Pass = uint.MaxValue, Drop = 2;
        const uint Ip = 14, Tcp = 6, Icmp6 = 58, Syn = 2, NeighbourSolicitation = 135;
        return
        [
            new(LoadWord, Mark),
            new(IfEqual, mark, Then: 20),
            new(LoadHalf, Protocol),
            new(IfEqual, 0x0806, Then: 18),
            new(IfEqual, 0x0800, Else: 7),

            // IPv4: TCP without SYN. A later fragment has no flags.
            new(LoadByte, Ip + 9),
            new(IfEqual, Tcp, Else: 14),
            new(LoadHalf, Ip + 6),
            new(IfAnyBit, 0x1fff, Then: 12),
            new(LoadHeaderLength, Ip),
            new(LoadByteAfterHeader, Ip + 13),
            new(IfAnyBit, Syn, Then: 9, Else: 10),

            // IPv6: the same, or a neighbour solicitation or advertisement.
            new(IfEqual, 0x86dd, Else: 8),
            new(LoadByte, Ip + 6),
            new(IfEqual, Tcp, Else: 2),
            new(LoadByte, Ip + 40 + 13),
            new(IfAnyBit, Syn, Then: 4, Else: 5),
            new(IfEqual, Icmp6, Else: 3),
            new(LoadByte, Ip + 40),
            new(IfAtLeast, NeighbourSolicitation, Else: 1),
            new(IfAtLeast, NeighbourSolicitation + 2, Else: 1),
            new(Return, Drop),
            new(Return, Pass),
        ];
    }

    /// <summary><c>struct sock_filter</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private readonly struct Instruction(ushort code, uint value, byte Then = 0, byte Else = 0)
    {
        private readonly ushort _code = code;
        private readonly byte _then = Then, _else = Else;
        private readonly uint _value = value;
    }
}

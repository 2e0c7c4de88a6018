using System.Net.Sockets;
using System.Runtime.InteropServices;
using Kcore.Netlink.Interop;

namespace Kcore.Netlink.Packet;

/// <summary><c>struct sock_filter</c>: one instruction of classic BPF.</summary>
[StructLayout(LayoutKind.Sequential)]
internal readonly record struct Instruction(ushort Code, byte IfTrue, byte IfFalse, uint Value);

internal static class SocketFilter
{
    /// <summary>SO_ATTACH_FILTER (asm-generic/socket.h).</summary>
    private const int AttachFilter = 26;

    /// <exception cref="NetlinkException">The kernel has refused the program.</exception>
    public static unsafe void Attach(SafeSocketHandle handle, ReadOnlySpan<Instruction> instructions)
    {
        fixed (Instruction* first = instructions)
        {
            FilterProgram program = new((ushort)instructions.Length, (nint)first);
            if (LibC.SetOption(handle, LibC.SOL_SOCKET, AttachFilter, &program, (uint)sizeof(FilterProgram)) != 0)
            {
                throw NetlinkException.FromLastError("attach a filter to a socket");
            }
        }
    }

    /// <summary><c>struct sock_fprog</c>.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private readonly record struct FilterProgram(ushort Length, nint Instructions);
}

using System.Net.Sockets;
using System.Runtime.InteropServices;
using Kcore.Netlink.Interop;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Netlink.Virtualization;

/// <summary>The operations on files in <c>/dev</c> that .NET lacks.</summary>
public static unsafe class DeviceNode
{
    private const int Exclusive = 0x80; // O_EXCL
    private const int Rights = 1; // SCM_RIGHTS
    private const int NoSignal = 0x4000; // MSG_NOSIGNAL
    private const int Busy = 16; // EBUSY

    /// <summary>Whether the kernel uses a block device or one of its partitions, for example for a file system (O_EXCL in open(2)). Writes nothing.</summary>
    /// <exception cref="IOException">The device cannot be opened for another reason.</exception>
    public static bool IsClaimed(string path)
    {
        try
        {
            Open(path, LibC.O_RDONLY | Exclusive).Dispose();
            return false;
        }
        catch (IOException e) when (e.HResult == Busy)
        {
            return true;
        }
    }

    /// <summary>Opens a file for reading and writing, and sends its descriptor with a message (SCM_RIGHTS in unix(7)).</summary>
    /// <returns>The number of bytes that were sent. The caller sends the rest.</returns>
    /// <exception cref="IOException">The file cannot be opened, or the socket accepts nothing.</exception>
    public static int Send(SafeSocketHandle socket, ReadOnlySpan<byte> message, string path)
    {
        using SafeFileHandle file = Open(path, LibC.O_RDWR);
        var control = new Descriptor
        {
            Length = (nuint)(sizeof(Descriptor) - sizeof(int)),
            Level = LibC.SOL_SOCKET,
            Type = Rights,
            Number = (int)file.DangerousGetHandle(),
        };
        fixed (byte* start = message)
        {
            var piece = new LibC.Piece { Start = start, Length = (nuint)message.Length };
            var header = new LibC.MessageHeader { Pieces = &piece, PieceCount = 1, Control = &control, ControlLength = (nuint)sizeof(Descriptor) };
            return LibC.SendMessage(socket, header, NoSignal) is > 0 and var sent ? (int)sent : throw Failure($"{path} cannot be sent");
        }
    }

    private static SafeFileHandle Open(string path, int flags) => LibC.Open(path, flags | LibC.O_CLOEXEC, 0) is >= 0 and var number
        ? new SafeFileHandle(number, ownsHandle: true)
        : throw Failure($"{path} cannot be opened");

    private static IOException Failure(string what)
    {
        int error = Marshal.GetLastPInvokeError();
        return new IOException($"{what}: {Marshal.GetPInvokeErrorMessage(error)}", error);
    }

    /// <summary><c>struct cmsghdr</c> with one descriptor, padded to the alignment of control messages.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Descriptor
    {
        public nuint Length;
        public int Level;
        public int Type;
        public int Number;
        public int Padding;
    }
}

using System.Net.Sockets;
using Kcore.Netlink.Virtualization;

namespace Kcore.Daemon.Platform;

/// <summary>Hands open files to other processes.</summary>
internal static class FileDescriptors
{
    /// <param name="connection">A result of <see cref="LinuxPlatform.ConnectAsync"/>.</param>
    /// <inheritdoc cref="DeviceNode.Send"/>
    public static int Send(Stream connection, ReadOnlySpan<byte> message, string path) =>
        DeviceNode.Send(((NetworkStream)connection).Socket.SafeHandle, message, path);
}

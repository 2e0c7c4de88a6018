using System.Runtime.ExceptionServices;
using Kcore.Netlink.Files;
using Kcore.Netlink.Interop;
using Microsoft.Win32.SafeHandles;

namespace Kcore.Netlink.Namespaces;

/// <summary>Identifies a network namespace. The value is unique only as long as the namespace exists.</summary>
public readonly record struct NamespaceIdentity(ulong Device, ulong Inode);

/// <summary>
/// An open network namespace. The open descriptor keeps the namespace alive. Sockets that were opened in the namespace can be used from any thread.
/// </summary>
public sealed unsafe class NetworkNamespace : IDisposable
{
    private const string NamedFolder = "/run/netns/";

    private NetworkNamespace(SafeFileHandle handle)
    {
        Handle = handle;
        Identity = Identify(handle);
    }

    /// <summary>Identity of this namespace. If a namespace is deleted and created again under the same name, the identity changes.</summary>
    public NamespaceIdentity Identity { get; }

    internal SafeFileHandle Handle { get; }

    /// <summary>Opens a namespace by the path of its file, for example a bind mount of a container runtime.</summary>
    /// <exception cref="NetlinkException">The file does not exist, or it is not a network namespace (EINVAL).</exception>
    public static NetworkNamespace Open(string path)
    {
        ArgumentException.ThrowIfNullOrEmpty(path);
        int descriptor = LibC.Open(path, LibC.O_RDONLY | LibC.O_CLOEXEC, 0);
        if (descriptor < 0)
        {
            throw NetlinkException.FromLastError($"open the network namespace {path}");
        }

        var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        try
        {
            // The ioctl NS_GET_NSTYPE (linux/nsfs.h) fails with ENOTTY if the file is not a namespace.
            int type = LibC.Ioctl(handle, 0xb703, 0);
            if (type < 0)
            {
                throw NetlinkException.FromLastError($"recognise {path} as a namespace");
            }

            return type == LibC.CLONE_NEWNET
                ? new NetworkNamespace(handle)
                : throw new NetlinkException(
                    $"open the network namespace {path}", new NetlinkError(Errno.EINVAL, "a namespace of another kind"));
        }
        catch
        {
            handle.Dispose();
            throw;
        }
    }

    /// <summary>Opens the network namespace of a process.</summary>
    public static NetworkNamespace OfProcess(int processId)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(processId);
        return Open($"/proc/{processId}/ns/net");
    }

    /// <summary>Opens the network namespace of the calling thread.</summary>
    public static NetworkNamespace Current() => Open("/proc/thread-self/ns/net");

    /// <summary>Opens a namespace that was created with <c>ip netns add</c>.</summary>
    /// <exception cref="ArgumentException">The name is invalid, for example because it could point outside the directory of named namespaces.</exception>
    public static NetworkNamespace Named(string name)
    {
        if (!IsValidName(name))
        {
            throw new ArgumentException("Not a name of a network namespace.", nameof(name));
        }

        return Open(NamedFolder + name);
    }

    /// <summary>Creates a namespace without a name. The kernel deletes it when no descriptor, mount or process uses it any more.</summary>
    /// <exception cref="NetlinkException">EPERM if the process lacks CAP_SYS_ADMIN.</exception>
    public static NetworkNamespace CreateAnonymous() =>
        OnOwnThread(static () =>
            LibC.Unshare(LibC.CLONE_NEWNET) == 0
                ? Current()
                : throw NetlinkException.FromLastError("make a network namespace"));

    /// <summary>A valid name has 1 to 255 letters, digits, '.', '_', '-' or '@', and is neither "." nor "..".</summary>
    public static bool IsValidName(string? name) =>
        name is { Length: > 0 and <= 255 } and not ("." or "..")
        && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '_' or '-' or '@');

    /// <summary>
    /// Runs a function inside this namespace on a new thread. The thread ends afterwards, because a thread that changed its namespace must not return to the
    /// thread pool.
    /// </summary>
    /// <remarks>Sockets and files that the function opens belong to this namespace. Exceptions of the function are rethrown unchanged.</remarks>
    /// <exception cref="NetlinkException">The namespace could not be entered.</exception>
    public T Run<T>(Func<T> function)
    {
        ArgumentNullException.ThrowIfNull(function);
        return OnOwnThread(() =>
            LibC.SetNamespace(Handle, LibC.CLONE_NEWNET) == 0
                ? function()
                : throw NetlinkException.FromLastError("enter a network namespace"));
    }

    /// <inheritdoc cref="Run{T}"/>
    public void Run(Action action)
    {
        ArgumentNullException.ThrowIfNull(action);
        Run(() =>
        {
            action();
            return true;
        });
    }

    public void Dispose() => Handle.Dispose();

    private static NamespaceIdentity Identify(SafeFileHandle handle)
    {
        FileStatus status = FileStatus.Of(handle) ?? throw NetlinkException.FromLastError("identify a network namespace");
        return new NamespaceIdentity(status.Device, status.Inode);
    }

    /// <summary>Runs a function on a new thread, because a thread that changed its namespaces must not return to the thread pool.</summary>
    internal static T OnOwnThread<T>(Func<T> function)
    {
        T result = default!;
        ExceptionDispatchInfo? failure = null;
        var thread = new Thread(() =>
        {
            try
            {
                result = function();
            }
            catch (Exception e)
            {
                failure = ExceptionDispatchInfo.Capture(e);
            }
        })
        {
            IsBackground = true,
            Name = "network namespace",
        };
        thread.Start();
        thread.Join();
        failure?.Throw();
        return result;
    }
}

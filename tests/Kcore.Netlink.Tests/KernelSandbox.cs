using System.Net.NetworkInformation;
using Kcore.Netlink.Namespaces;
using Kcore.Netlink.Route;

namespace Kcore.Netlink.Tests;

/// <summary>An anonymous network namespace for one test, with a socket in it. The namespace is deleted after the test.</summary>
internal sealed class KernelSandbox : IDisposable
{
    private KernelSandbox(NetworkNamespace ns)
    {
        Namespace = ns;
        Socket = RouteSocket.Open(ns);
    }

    public NetworkNamespace Namespace { get; }

    public RouteSocket Socket { get; }

    /// <summary>Creates the namespace, or skips the test if this is not possible.</summary>
    public static KernelSandbox Open()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "network namespaces need root");
        return new KernelSandbox(NetworkNamespace.CreateAnonymous());
    }

    public static PhysicalAddress Mac(int n) =>
        new([0x02, 0x6b, 0, (byte)(n >> 16), (byte)(n >> 8), (byte)n]);

    /// <summary>Executes a batch and fails the test if the kernel refuses any message.</summary>
    public void Do(Action<RouteBatch> build)
    {
        var batch = new RouteBatch();
        build(batch);
        Socket.Execute(batch).ThrowIfFailed();
    }

    public void Dispose()
    {
        Socket.Dispose();
        Namespace.Dispose();
    }
}

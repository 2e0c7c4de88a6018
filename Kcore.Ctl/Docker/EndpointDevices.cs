using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Containers;

namespace Kcore.Ctl.Docker;

/// <summary>
/// Creates and deletes the interfaces of containers. Docker wants to move and configure an interface itself, so kcored gets only the other end of the
/// pair: as a port of the bridge, which it makes a NIC and protects.
/// </summary>
/// <param name="run">Runs a program and returns its exit code.</param>
/// <param name="pause">Waits between two attempts.</param>
internal sealed class EndpointDevices(ContainerNics nics, Func<ProgramCall, int> run, Action<TimeSpan> pause)
{
    private const int Attempts = 40;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250);

    /// <summary>
    /// The owner of the NIC that ended last, by network. Docker does not tell which container it starts, but often it is this one. With the same
    /// owner, it gets the same address.
    /// </summary>
    private readonly ConcurrentDictionary<string, string> _ended = new(StringComparer.Ordinal);

    /// <param name="ip">The requested address. Null for any.</param>
    public DockerEndpoint Create(NetworkDetail network, string? ip)
    {
        // udev and others leave devices with such names alone (packaging/udev/50-kcore.link).
        string id = RandomNumberGenerator.GetHexString(8, lowercase: true), other = RandomNumberGenerator.GetHexString(8, lowercase: true);
        string device = $"kv-{id}", peer = $"kv-{other}";
        string owner = ip is null && _ended.TryRemove(network.Name, out string? ended) ? ended : $"docker/{id}";
        AddPair(device, peer, network);
        try
        {
            NicInfo nic = nics.Attach(
                new AttachNicRequest
                {
                    Name = AttachNicRequest.UnnamedPrefix + id,
                    Network = network.Name,
                    Device = device,
                    Ip = ip,
                    Owner = owner,
                    ReuseAfterSeconds = ContainerNics.ReuseAfterSeconds(null),
                },
                id);
            return new DockerEndpoint(network.Name, nic.Address ?? "", nic.Gateway, nic.Mac, device, peer, owner);
        }
        catch (ProblemException)
        {
            Delete(device, owner);
            throw;
        }
    }

    /// <summary>Deletes the interface, also inside a container. Does not need kcored, which releases the address by itself later.</summary>
    public void Delete(DockerEndpoint endpoint)
    {
        Delete(endpoint.Device, endpoint.Owner);
        _ended[endpoint.Network] = endpoint.Owner;
    }

    private void Delete(string device, string owner)
    {
        run(new ProgramCall("ip", ["link", "delete", device], null));
        try
        {
            nics.Detach(owner);
        }
        catch (ProblemException)
        {
            // kcored notices that the device is gone.
        }
    }

    /// <summary>After a boot, kcored may still have to create the bridge.</summary>
    private void AddPair(string device, string peer, NetworkDetail network)
    {
        byte[] commands = Encoding.ASCII.GetBytes($"""
            link add {device} mtu {network.Mtu} type veth peer name {peer} mtu {network.Mtu}
            link set {device} master {network.Bridge} up

            """);
        for (int attempt = 1; run(new ProgramCall("ip", ["-batch", "-"], new MemoryStream(commands))) != 0; attempt++)
        {
            run(new ProgramCall("ip", ["link", "delete", device], null));
            if (attempt == Attempts)
            {
                throw new CommandFailure(new Problem(
                    ErrorCode.FailedPrecondition,
                    $"the interface of the container could not be added to the bridge {network.Bridge}",
                    [$"kctl describe network {network.Name} shows whether the network is ready"],
                    Remedy.Run("journalctl -u kcore-docker")));
            }

            pause(Pause);
        }
    }
}

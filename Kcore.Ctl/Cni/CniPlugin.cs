using System.Text.Json.Nodes;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Containers;

namespace Kcore.Ctl.Cni;

/// <summary>
/// The network plugin for container runtimes (Container Network Interface, versions 0.3.1 to 1.1.0). It is kctl under the name <c>kcore</c>. kcored does the work.
/// </summary>
internal sealed class CniPlugin(CniRequest request, KcoreClient client, Func<ProgramCall, int> run)
{
    /// <summary>The file name under which kctl is the plugin.</summary>
    public const string FileName = "kcore";

    private readonly ContainerNics _nics = new(client);

    /// <summary>Null if kcored does not answer, or if the command needs no network.</summary>
    private NetworkDetail? _network;

    /// <returns>0, or 1 after an error, which is written to standard output.</returns>
    public static int Run(Surroundings surroundings)
    {
        string version = "1.1.0";
        try
        {
            var request = new CniRequest(surroundings.Variable, surroundings.Input());
            version = request.Version;
            string socket = surroundings.Variable("KCORE_SOCKET") is { Length: > 0 } other ? other : Routes.DefaultSocket;
            var plugin = new CniPlugin(request, new KcoreClient(new SocketEndpoint(socket), surroundings.Interrupted), surroundings.Run);
            (int code, JsonObject? answer) = plugin.Delegate() ?? (0, plugin.Answer());
            Write(surroundings, answer);
            return code;
        }
        catch (CniError e)
        {
            Write(surroundings, CniResult.Of(e, version));
            return 1;
        }
        catch (ProblemException e)
        {
            Write(surroundings, CniResult.Of(CniError.Of(e), version));
            return 1;
        }
    }

    private static void Write(Surroundings surroundings, JsonObject? answer)
    {
        if (answer is not null)
        {
            surroundings.Out.WriteLine(answer.ToJsonString());
            surroundings.Out.Flush();
        }
    }

    /// <summary>
    /// On a routed network, the standard plugin <c>bridge</c> connects the container, with an address of the subnet that this node has.
    /// </summary>
    /// <returns>Its exit code and answer. Null if this plugin has to answer itself.</returns>
    private (int Code, JsonObject? Answer)? Delegate()
    {
        if (request.Command is not ("ADD" or "DEL" or "CHECK"))
        {
            return null;
        }

        try
        {
            KcoreClient asked = request.Command == "DEL" ? client.Within(ContainerNics.EndTimeout) : client;
            _network = asked.GetNetwork(request.Network).Value;
        }
        catch (ProblemException) when (request.Command == "DEL")
        {
            // The result of the ADD shows which plugin connected the container.
        }

        if (_network is { Type: "routed", NodeSubnet: null } && request.Command == "ADD")
        {
            throw new CniError(CniError.TryAgainLater, $"this node has no subnet of network '{request.Network}' yet", "kctl cluster status");
        }

        bool isBridged = _network is null ? BridgedContainer.IsIn(request) : _network.Type == "routed";
        if (!isBridged)
        {
            return null;
        }

        using var output = new MemoryStream();
        int code = run(BridgedContainer.Call(request, _network) with { Output = output });
        output.Position = 0;
        JsonObject answer = PluginInput.Read(output);
        if (answer.Count == 0)
        {
            return (code, null);
        }

        // The plugin may have been called with an older version.
        answer["cniVersion"] = request.Version;
        return (code, answer);
    }

    private JsonObject? Answer()
    {
        switch (request.Command)
        {
            case "VERSION":
                return new JsonObject { ["cniVersion"] = request.Version, ["supportedVersions"] = CniRequest.Versions };
            case "ADD":
                return Add();
            case "DEL":
                _nics.Detach(request.Owner);
                return null;
            case "CHECK":
                Check();
                return null;
            case "GC":
                Collect();
                return null;
            case "STATUS":
                CheckStatus();
                return null;
            default:
                throw new CniError(CniError.InvalidEnvironment, $"CNI_COMMAND '{request.Command}' is unknown");
        }
    }

    private JsonObject Add()
    {
        if (request.Configuration["ipam"] is JsonObject { Count: > 0 })
        {
            throw new CniError(CniError.UnsupportedField, "ipam cannot be used, because Kcore assigns the addresses", "remove ipam from the configuration");
        }

        return CniResult.Of(request, Attach(), _network);
    }

    private NicInfo Attach() => _nics.Attach(
        new AttachNicRequest
        {
            Name = request.ContainerName ?? request.Container,
            Network = request.Network,
            Netns = request.Namespace,
            Ifname = request.Interface,
            Ip = request.Address,
            Mac = request.Mac,
            ReuseAfterSeconds = request.ReuseAfterSeconds,
            Owner = request.Owner,
        },
        request.Container,
        request.Aliases);

    private void Check()
    {
        if (_nics.Of(request.Owner) is not [{ State: "Ready" } nic])
        {
            throw new CniError(CniError.NotAvailable, $"the NIC of container {request.Container} is missing or not ready", "kctl get nics");
        }

        if (request.PreviousResult?["ips"] is JsonArray ips && !ips.Any(ip => (string?)ip?["address"] == nic.Address))
        {
            throw new CniError(CniError.NotAvailable, $"the container has {nic.Address}, which is not in prevResult");
        }
    }

    private void Collect()
    {
        HashSet<string> valid = [.. request.ValidOwners];
        foreach (NicInfo nic in _nics.StartingWith(request.OwnerPrefix).Where(n => !valid.Contains(n.Owner ?? "")))
        {
            _nics.Detach(nic);
        }
    }

    /// <summary>
    /// Checks whether an ADD can succeed. The runtime reports its node as not ready if this fails, and Kubernetes then moves all pods away. So a lost quorum is an
    /// error only if new containers need one: those on a routed network get addresses from the subnet of this node, and an emergency reserve belongs to it as well.
    /// </summary>
    private void CheckStatus()
    {
        try
        {
            NetworkDetail network = client.GetNetwork(request.Network).Value;
            bool hasOwnAddresses = network.Type == "routed" ? network.NodeSubnet is not null : network.EmergencyReserve > 0;
            if (!hasOwnAddresses && !client.GetStatus().Value.Consensus.Quorum)
            {
                throw new CniError(CniError.NotAvailable, "the cluster has no quorum, so new containers get no address", "kctl cluster status");
            }
        }
        catch (ProblemException failure)
        {
            throw new CniError(CniError.NotAvailable, failure.Problem.Message, $"{failure.Problem.Remedy}");
        }
    }
}

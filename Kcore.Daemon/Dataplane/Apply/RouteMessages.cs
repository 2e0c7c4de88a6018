using Kcore.Daemon.Dataplane.Desired;
using Kcore.Daemon.Dataplane.Plan;
using Kcore.Netlink;
using Kcore.Netlink.Route;

namespace Kcore.Daemon.Dataplane.Apply;

/// <summary>
/// Converts steps to netlink route messages. The interface index of a new device is chosen in advance, so that later messages of the same batch can refer to
/// it. So a whole network is created with one batch, without reading anything back.
/// </summary>
internal sealed class RouteMessages
{
    /// <summary>
    /// Interface index of the first device made here: 0x6b63 is "kc". The kernel counts up from 1 for the devices of other programs. With the next free index,
    /// another program could make a device first, and the messages after the failed creation would change that device.
    /// </summary>
    private const int FirstIndex = 0x6b63_0000;

    private readonly Dictionary<string, int> _indexes;
    private readonly List<(int Message, DataplaneStep Step)> _steps = [];

    /// <param name="indexes">The interface indexes of the devices that the steps concern, and possibly of others.</param>
    /// <param name="lastIndex">The largest interface index that any device has.</param>
    public RouteMessages(IReadOnlyDictionary<string, int> indexes, int lastIndex)
    {
        _indexes = new Dictionary<string, int>(indexes, StringComparer.Ordinal);
        LastIndex = Math.Max(lastIndex, FirstIndex - 1);
    }

    public RouteBatch Batch { get; private set; } = new();

    public int Deletes { get; private set; }

    /// <summary>The largest interface index that a device has or will have.</summary>
    public int LastIndex { get; private set; }

    public bool IsEmpty => _steps.Count == 0;

    /// <summary>An interface index that no device has.</summary>
    public int Reserve() => ++LastIndex;

    public void Learn(string device, int index)
    {
        _indexes[device] = index;
        LastIndex = Math.Max(LastIndex, index);
    }

    /// <exception cref="DataplaneException">The device does not exist, because creating it failed.</exception>
    public int IndexOf(string device) =>
        _indexes.TryGetValue(device, out int index) ? index : throw new DataplaneException($"device {device} does not exist");

    /// <summary>Adds the messages of a step. Returns the reason if the step cannot be sent, otherwise null.</summary>
    public string? Add(DataplaneStep step)
    {
        int first = Batch.Count;
        try
        {
            Build(step);
        }
        catch (Exception e) when (e is DataplaneException or ArgumentException)
        {
            return e.Message;
        }

        for (int message = first; message < Batch.Count; message++)
        {
            _steps.Add((message, step));
        }

        return null;
    }

    /// <summary>Returns one result for each step, with its first relevant error.</summary>
    public IEnumerable<StepResult> Results(BatchResult outcome)
    {
        // There can be thousands of steps, usually without errors, so visit each message only once. The messages of a step are consecutive.
        Dictionary<int, NetlinkError> errors = outcome.Failures.ToDictionary(f => f.Index, f => f.Error);
        for (int i = 0; i < _steps.Count;)
        {
            DataplaneStep step = _steps[i].Step;
            NetlinkError? error = null;
            for (; i < _steps.Count && ReferenceEquals(_steps[i].Step, step); i++)
            {
                if (error is null && errors.Count > 0 && errors.TryGetValue(_steps[i].Message, out NetlinkError? found) && !IsAlreadyDone(step, found.Errno))
                {
                    error = found;
                }
            }

            yield return new StepResult(step, error is null ? null : Explain(step, error));
        }
    }

    public void Clear()
    {
        Batch = new RouteBatch();
        _steps.Clear();
        Deletes = 0;
    }

    /// <summary>True if the error means that the wanted state already exists, such as deleting an object that no longer exists.</summary>
    private static bool IsAlreadyDone(DataplaneStep step, Errno errno) => step switch
    {
        // Without IPv6 in the kernel, or with an MTU below 1,280, the device generates no IPv6 address anyway.
        DataplaneStep.CreateLink => errno == Errno.EAFNOSUPPORT,
        DataplaneStep.DeleteLink => errno == Errno.ENODEV,
        DataplaneStep.SetEntry { Old: null } s => s.Entry.IsSet(errno),

        // ENXIO: the MTU has just fallen below 1,280, and the kernel has removed the IPv6 addresses itself.
        DataplaneStep.RemoveEntry => errno is Errno.ENOENT or Errno.ENODEV or Errno.ESRCH or Errno.EADDRNOTAVAIL or Errno.ENXIO,
        _ => false,
    };

    private static string Explain(DataplaneStep step, NetlinkError error) => (step, error.Errno) switch
    {
        (DataplaneStep.CreateLink { Link: Link.Vxlan } or DataplaneStep.ChangeLink { To: Link.Vxlan }, Errno.EADDRINUSE) =>
            $"UDP port {KernelFacts.VxlanPort} is taken by another program or tunnel device ({error}); "
            + $"ss -lunp sport = :{KernelFacts.VxlanPort} names it",
        (DataplaneStep.CreateLink { Link: Link.Vxlan vxlan }, Errno.EEXIST) =>
            $"VNI {vxlan.Vni} or the name {vxlan.Name} is taken by another device ({error})",
        (DataplaneStep.CreateLink { Link: Link.Vlan vlan }, Errno.EOPNOTSUPP) =>
            $"this kernel has no 802.1Q (VLAN) support, so {vlan.Name} cannot be made ({error})",
        (DataplaneStep.CreateLink { Link: Link.Vlan vlan }, Errno.EEXIST) =>
            $"VLAN {vlan.Id} of {vlan.Parent} or the name {vlan.Name} is taken by another device ({error})",
        (_, Errno.EPERM) => $"not permitted; the daemon needs CAP_NET_ADMIN ({error})",
        _ => $"{PlanRenderer.Line(step).Detail}: {error}",
    };

    private void Build(DataplaneStep step)
    {
        switch (step)
        {
            case DataplaneStep.CreateLink s:
                Create(s.Link);
                break;
            case DataplaneStep.ChangeLink s:
                Change(s);
                break;
            case DataplaneStep.DeleteLink s:
                Batch.DeleteLink(s.Index);
                _indexes.Remove(s.Link.Name);
                Deletes++;
                break;
            case DataplaneStep.SetEntry s:
                s.Entry.Set(this, s.Old);
                break;
            case DataplaneStep.RemoveEntry s:
                s.Entry.Remove(this);
                break;
            default:
                throw new InvalidOperationException($"step {step.GetType().Name} is not a route message");
        }
    }

    private void Create(Link link)
    {
        int index = Reserve();
        int? master = link.Master is { } bridge ? IndexOf(bridge) : null;
        _ = link switch
        {
            Link.Bridge b => Batch.CreateBridge(new BridgeSpec { Name = b.Name, Index = index, Mac = b.Mac, Up = false }),
            Link.Vxlan v => Batch.CreateVxlan(new VxlanSpec
            {
                Name = v.Name,
                Index = index,
                Mac = v.Mac,
                Mtu = v.Mtu,
                Vni = v.Vni,
                Local = v.Local!,
                Port = (ushort)v.Port,
                Master = master,
                Up = false,
            }),
            Link.Vlan v => Batch.CreateVlan(new VlanSpec { Name = v.Name, Index = index, Parent = IndexOf(v.Parent!), Id = (ushort)v.Id, Mtu = v.Mtu, Master = master, Up = v.Up }),
            _ => throw new InvalidOperationException($"{link.Name} is not created with a route message"),
        };

        // The device needs no generated IPv6 address. To remove one, a kernel that masquerades would search all tracked connections.
        Batch.ChangeLink(index, new LinkChange { GenerateIpv6Address = false });

        // Set the MTU of a bridge with a separate message. Otherwise the bridge changes it when the first port joins. Set the alias here as well, because the
        // creation message ignores it.
        Batch.ChangeLink(index, new LinkChange { Mtu = link is Link.Bridge ? link.Mtu : null, Alias = link.Alias, Up = link.Up });
        Learn(link.Name, index);
    }

    /// <summary>Sends only the attributes that differ, because setting the same MTU or state again would cause unnecessary notifications.</summary>
    private void Change(DataplaneStep.ChangeLink step)
    {
        Link from = step.From!;
        Link to = step.To;
        if (from is Link.Vxlan f && to is Link.Vxlan t && (!Equals(f.Local, t.Local) || f.Learning != t.Learning))
        {
            Batch.ChangeVxlan(step.Index, new VxlanChange
            {
                Local = Equals(f.Local, t.Local) ? null : t.Local,
                Learning = f.Learning == t.Learning ? null : t.Learning,
            });
        }

        LinkChange change = new()
        {
            Mtu = from.Mtu == to.Mtu ? null : to.Mtu,
            Up = from.Up == to.Up ? null : to.Up,
            Alias = from.Alias == to.Alias ? null : to.Alias,
            Master = from.Master == to.Master ? null : to.Master is null ? 0 : IndexOf(to.Master),
            Mac = Equals(from.Mac, to.Mac) ? null : to.Mac,
        };
        if (change != new LinkChange())
        {
            Batch.ChangeLink(step.Index, change);
        }

        // This must follow the MTU. While that is below 1,280, the kernel refuses every message with a setting for IPv6.
        if ((from, to) is (Link.Bridge { HasIpv6: false }, Link.Bridge { HasIpv6: true }))
        {
            Batch.ChangeLink(step.Index, new LinkChange { GenerateIpv6Address = false });
        }
    }
}

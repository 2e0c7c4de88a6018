using System.Net;
using System.Net.NetworkInformation;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Dataplane.ClusterAddresses;
using Kcore.Gossip;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Dataplane.ClusterAddresses;

/// <summary>The keepers of three hosts in one LAN. Hosts on the same side of a split see each other's facts and answer each other's probes.</summary>
public sealed class AddressKeeperTests
{
    private static readonly IPAddress _address = IPAddress.Parse("192.0.2.50");

    private readonly SteppedTime _time = new();
    private readonly Server[] _hosts;
    private bool _hasStranger;

    public AddressKeeperTests() => _hosts = [new(this, 1), new(this, 2), new(this, 3)];

    private string Owners => string.Concat(_hosts.Where(h => h.HasAddress).Select(h => h.Name));

    [Fact]
    public void A_voter_in_the_same_subnet_of_another_office_comes_last()
    {
        var able = new ClusterAddressFact(_address, Term: 0, Holds: false, Obstacle: null);
        AddressCandidate far = new(new NodeId(1), "a", able) { Votes = true, IsAtOtherSite = true };
        AddressCandidate near = new(new NodeId(2), "b", able) { IsDrained = true };

        Assert.Equal(near.Node, new AddressElection(_address, [far, near]).Chosen);
    }

    [Fact]
    public async Task The_address_moves_when_its_host_dies_and_stays_when_that_host_returns()
    {
        Assert.Equal("a", await RunAsync(4));
        _hosts[0].PowerOff();
        Assert.Equal("b", await RunAsync(2));
        Assert.True(_hosts[1].Announcements > 0);
        _hosts[0].Start();
        Assert.Equal("b", await RunAsync(20));
        Assert.False(_hosts[0].Fact!.Holds);
    }

    [Fact]
    public async Task Only_the_side_with_the_quorum_keeps_the_address()
    {
        await RunAsync(4);
        _hosts[0].Side = 1;
        Assert.Equal("b", await RunAsync((int)AddressKeeper.Lifetime.TotalSeconds, allowsTwo: true));
        await RunAsync(4);
        Assert.Equal("it has no quorum", _hosts[0].Fact!.Obstacle);
        _hosts[0].Side = 0;
        Assert.Equal("b", await RunAsync(4));
        Assert.Null(_hosts[0].Fact!.Obstacle);
    }

    [Fact]
    public async Task The_address_of_a_daemon_that_hangs_moves_only_after_the_kernel_has_removed_it()
    {
        await RunAsync(4);
        _hosts[0].Runs = false;
        Assert.Equal("a", await RunAsync(6));
        Assert.Equal("b", await RunAsync(4));
        _hosts[0].Runs = true;
        Assert.Equal("b", await RunAsync(4));
    }

    [Fact]
    public async Task The_address_stays_during_a_slow_restart_but_not_for_ever()
    {
        await RunAsync(4);
        _hosts[0].Stop();
        Assert.Equal("a", await RunAsync(25));
        _hosts[0].Start();
        Assert.Equal("a", await RunAsync(40));
        Assert.Equal(1ul, _hosts.Max(h => h.Fact!.Term));

        _hosts[0].Stop();
        Assert.Equal("b", await RunAsync((int)AddressKeeper.StopLifetime.TotalSeconds + 2));
    }

    [Fact]
    public async Task A_host_without_a_link_or_in_maintenance_mode_gives_the_address_up_unless_it_is_the_last_one()
    {
        await RunAsync(4);
        _hosts[0].HasCarrier = false;
        Assert.Equal("b", await RunAsync(2));
        _hosts[1].IsDrained = true;
        Assert.Equal("c", await RunAsync(2));
        _hosts[2].IsDrained = true;
        Assert.Equal("c", await RunAsync(10));

        Array.ForEach(_hosts, h => h.HasCarrier = false);
        Assert.Equal("", await RunAsync(2));
        Assert.Equal(
            "no live node has the address 192.0.2.50 of the cluster; a: eth0 has no link; b: eth0 has no link; c: eth0 has no link",
            ElectionOf(_hosts[0]).Vacancy());
    }

    [Fact]
    public async Task No_node_takes_an_address_for_which_another_machine_answers()
    {
        _hasStranger = true;
        Assert.Equal("", await RunAsync(40));
        Assert.NotNull(_hosts[0].Keeper.Stranger);
        _hasStranger = false;
        Assert.Equal("a", await RunAsync(1));
        Assert.Null(_hosts[0].Keeper.Stranger);
    }

    [Fact]
    public async Task The_holder_keeps_the_address_and_names_a_stranger_until_it_leaves()
    {
        await RunAsync(60);
        _hasStranger = true;
        Assert.Equal("a", await RunAsync(45));
        Assert.NotNull(_hosts[0].Keeper.Stranger);
        _hasStranger = false;
        Assert.Equal("a", await RunAsync(1));
        Assert.Null(_hosts[0].Keeper.Stranger);
    }

    [Fact]
    public async Task A_stopped_holder_that_returns_from_a_split_is_no_stranger()
    {
        await RunAsync(4);
        _hosts[0].Stop();
        _hosts[0].Side = 1;
        Assert.Equal("ab", await RunAsync(1, allowsTwo: true));
        _hosts[0].Side = 0;
        Assert.Equal("b", await RunAsync(60, allowsTwo: true));
    }

    [Fact]
    public async Task After_random_faults_exactly_one_host_has_the_address()
    {
        var random = new Random(63);
        for (int round = 0; round < 200; round++)
        {
            for (int fault = 0; fault < 4; fault++)
            {
                Server host = _hosts[random.Next(_hosts.Length)];
                Action[] faults =
                [
                    host.PowerOff, host.Stop, host.Start, () => host.Runs = false, () => host.Side = random.Next(3), () => host.HasCarrier ^= true,
                    () => host.IsDrained ^= true,
                ];
                faults[random.Next(faults.Length)]();
                await RunAsync(random.Next(12), allowsTwo: true);
            }

            foreach (Server host in _hosts)
            {
                (host.Side, host.HasCarrier) = (0, true);
                host.Start();
            }

            await RunAsync(3, allowsTwo: true);
            Assert.Equal(ElectionOf(_hosts[0]).Holder?.Name, await RunAsync(10));
        }
    }

    /// <returns>The names of the hosts that have the address at the end.</returns>
    private async Task<string> RunAsync(int seconds, bool allowsTwo = false)
    {
        for (int second = 0; second < seconds; second++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            foreach (Server host in _hosts.Where(h => h.Runs))
            {
                host.Fact = await host.Keeper.FollowAsync(ElectionOf(host), default);
                Assert.True(allowsTwo || Owners.Length <= 1, $"{Owners} have the address");
                Assert.True(_hasStranger || host.Keeper.Stranger is null, $"{host.Name} takes a node for a stranger");
            }
        }

        return Owners;
    }

    private AddressElection ElectionOf(Server viewer) => new(
        _address,
        [
            .. from host in _hosts
               let fact = host.Side == viewer.Side ? viewer.Known[host] = host.Fact : viewer.Known.GetValueOrDefault(host)
               where fact is not null
               select new AddressCandidate(host.Id, host.Name, fact) { IsAlive = host.Runs && host.Side == viewer.Side, IsDrained = host.IsDrained },
        ]);

    private sealed class Server : IAddressKernel
    {
        private readonly AddressKeeperTests _lan;
        private DateTimeOffset _until;

        public Server(AddressKeeperTests lan, byte number)
        {
            (_lan, Id, Name) = (lan, new NodeId(number), $"{(char)('a' + number - 1)}");
            Keeper = NewKeeper();
        }

        public NodeId Id { get; }

        public string Name { get; }

        public AddressKeeper Keeper { get; private set; }

        public ClusterAddressFact? Fact { get; set; }

        public Dictionary<Server, ClusterAddressFact?> Known { get; } = [];

        public bool Runs { get; set; } = true;

        public bool HasCarrier { get; set; } = true;

        public bool IsDrained { get; set; }

        public int Side { get; set; }

        public int Announcements { get; private set; }

        public bool HasAddress => _lan._time.GetUtcNow() < _until;

        public void Start() => (Keeper, Runs) = (NewKeeper(), true);

        public void Stop()
        {
            Keeper.Linger();
            (Keeper, Runs) = (NewKeeper(), false);
        }

        public void PowerOff() => (_until, Runs) = (default, false);

        public LanCard[] Cards() => [new(2, "eth0", PhysicalAddress.None, IPAddress.Parse("192.0.2.1"), IPNetwork.Parse("192.0.2.0/24"), HasCarrier)];

        public bool Has(LanCard card, IPAddress address) => HasAddress;

        public void Lease(LanCard card, IPAddress address, TimeSpan lifetime) => _until = _lan._time.GetUtcNow() + lifetime;

        public void Release() => _until = default;

        public void Announce(LanCard card, IPAddress address) => Announcements++;

        public Task<PhysicalAddress?> ProbeAsync(LanCard card, IPAddress address, CancellationToken token) => Task.FromResult(
            _lan._hasStranger || _lan._hosts.Any(h => h != this && h.Side == Side && h is { HasAddress: true, HasCarrier: true })
                ? PhysicalAddress.None
                : null);

        private AddressKeeper NewKeeper() => new(Id, this, _ => Task.FromResult(_lan._hosts.Count(h => h.Runs && h.Side == Side) >= 2), _lan._time);
    }
}

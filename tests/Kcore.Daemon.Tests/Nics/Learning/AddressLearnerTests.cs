using System.Net;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Nics.Learning;
using Kcore.Netlink.Packet;

namespace Kcore.Daemon.Tests.Nics.Learning;

public sealed class AddressLearnerTests
{
    private static readonly IPAddress _old = IPAddress.Parse("10.0.0.5"), _new = IPAddress.Parse("10.0.0.6");

    private readonly AddressLearner _learner = new(new LearntAddresses(_old));
    private TimeSpan _now;

    [Fact]
    public void A_known_address_and_its_renewal_cause_no_work()
    {
        _learner.Note(new AddressClaim(_old, IsInUse: true));
        _learner.Note(new AddressClaim(_old, IsInUse: false));
        Assert.Null(_learner.Due);
    }

    [Theory]
    [InlineData("a virtual IP", true, true, true, false)]
    [InlineData("a new static address", true, false, true, true)]
    [InlineData("a new lease beside the old one", false, true, true, true)]
    [InlineData("a refused lease", false, true, false, false)]
    [InlineData("a guest that was stopped meanwhile", false, false, false, false)]
    public void The_answers_decide_whether_another_address_replaces_it(string what, bool isInUse, bool hasOld, bool hasNew, bool replaces)
    {
        _learner.Note(new AddressClaim(_new, isInUse));
        Run(30, hasOld ? _old : null, hasNew ? _new : null);

        Assert.Equal((what, replaces ? _new : _old), (what, _learner.Known.V4));
        Assert.Null(_learner.Due);
    }

    [Theory]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public void A_new_address_is_leased_only_if_the_guest_has_asked_for_this_one(bool isInUse, bool isLeased)
    {
        _learner.Note(new AddressClaim(_old, IsInUse: false));
        Assert.True(_learner.Known.IsLeased);

        _learner.Note(new AddressClaim(_new, isInUse));
        Run(30, _new);
        Assert.Equal(new LearntAddresses(_new, IsLeased: isLeased), _learner.Known);

        _learner.ForgetLease();
        _learner.Note(new AddressClaim(_old, IsInUse: true));
        Run(30, _old, _new);
        Assert.Equal(new LearntAddresses(_new), _learner.Known);
    }

    [Fact]
    public void A_lease_that_went_to_another_guest_is_forgotten_and_never_defended()
    {
        _learner.IsShared = true;
        Assert.Equal([default], Run(5));
    }

    [Fact]
    public void A_shared_address_is_defended_until_one_guest_gives_it_up()
    {
        _learner.IsShared = true;
        Assert.Equal([new LearntAddresses(_old, IsDefended: true)], Run(60, _old));
        _learner.IsShared = false;
        Assert.Equal([new LearntAddresses(_old)], Run(60, _old));
        Assert.Null(_learner.Due);

        _learner.IsShared = true;
        Run(60, _old);
        Assert.Equal([default], Run(20));
    }

    [Fact]
    public void A_guest_that_changes_all_the_time_causes_few_changes_and_its_last_address_counts()
    {
        int changes = 0;
        for (byte i = 0; i < 100; i++)
        {
            _learner.Note(new AddressClaim(new IPAddress([10, 2, 0, i]), IsInUse: true));
        }

        for (byte i = 0; i < 250; i++)
        {
            var lease = new IPAddress([10, 1, 0, i]);
            _learner.Note(new AddressClaim(lease, IsInUse: false));
            changes += Run(3, lease).Count;
        }

        Assert.InRange(changes, AddressLearner.ChangesAtOnce, AddressLearner.ChangesAtOnce + (_now / AddressLearner.ChangePause));
        Run(16);
        _learner.Note(new AddressClaim(_new, IsInUse: true));
        Run(60, _new);
        Assert.Equal(_new, _learner.Known.V4);
    }

    /// <summary>Returns the changes while a guest answers for some addresses.</summary>
    private List<LearntAddresses> Run(int rounds, params IPAddress?[] used)
    {
        List<LearntAddresses> changes = [];
        for (int i = 0; i < rounds; i++, _now += AddressLearner.Round)
        {
            LearntAddresses before = _learner.Known;
            IPAddress[] asked = _learner.Due <= _now ? [.. _learner.Ask(_now)] : [];
            Assert.InRange(asked.Length, 0, AddressLearner.CandidatesMax + 2);
            Array.ForEach([.. asked.Where(used.Contains)], address => _learner.Note(new AddressClaim(address, IsInUse: true)));
            changes.AddRange(before == _learner.Known ? [] : [_learner.Known]);
        }

        return changes;
    }
}

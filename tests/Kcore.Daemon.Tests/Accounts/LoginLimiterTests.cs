using System.Net;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Requests;
using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Tests.Accounts;

public sealed class LoginLimiterTests
{
    private static readonly IPAddress Stranger = IPAddress.Parse("192.0.2.66"), Admin = IPAddress.Parse("192.0.2.7");

    private readonly LoginLimiter _limiter = new();

    [Fact]
    public void A_stranger_waits_longer_and_longer_and_never_locks_the_admin_out()
    {
        List<double> waits = [];
        TimeSpan now = TimeSpan.Zero;
        while (waits.Count < 11)
        {
            if (_limiter.Admit(Stranger, waits.Count % 2 == 0 ? "admin" : "ADMIN", now) is { Ticks: > 0 } wait)
            {
                waits.Add(wait.TotalSeconds);
                now += wait;
            }

            Assert.Equal(TimeSpan.Zero, _limiter.Admit(Admin, "admin", now));
            _limiter.Succeed(Admin, "admin");
        }

        Assert.Equal([1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300], waits);
        Assert.Equal(5, Admitted(_ => (Stranger, "admin"), now + TimeSpan.FromHours(1)));
    }

    [Fact]
    public void Other_names_do_not_escape_the_limit() => Assert.Equal(20, Admitted(i => (Stranger, $"user-{i}")));

    [Fact]
    public void Other_addresses_of_an_IPv6_network_do_not_escape_the_limit() =>
        Assert.Equal(20, Admitted(i => (IPAddress.Parse($"2001:db8::{i + 1}"), "admin")));

    [Fact]
    public void An_own_login_does_not_clear_the_guesses_for_other_names() => Assert.Equal(20, Admitted(i =>
    {
        if (_limiter.Admit(Stranger, "own", TimeSpan.Zero) == TimeSpan.Zero)
        {
            _limiter.Succeed(Stranger, "own");
        }

        return (Stranger, $"user-{i}");
    }));

    [Fact]
    public void The_memory_is_bounded_and_keeps_the_latest_clients()
    {
        for (int i = 0; i < (LoginLimiter.EntriesMax / 2) + 100; i++)
        {
            _limiter.Admit(new IPAddress(i), "admin", TimeSpan.FromMilliseconds(i));
        }

        Assert.Equal(5, Admitted(_ => (Stranger, "admin"), TimeSpan.FromMinutes(1)));
        Assert.Equal(LoginLimiter.EntriesMax, _limiter.Count);
    }

    [Theory]
    [InlineData(true, "198.51.100.1, 198.51.100.2,192.0.2.66", "192.0.2.66")]
    [InlineData(true, ",192.0.2.66", "192.0.2.66")]
    [InlineData(false, "192.0.2.66", "127.0.0.1")]
    public void Only_the_address_that_the_web_process_has_added_counts(bool isFromWeb, string header, string counted)
    {
        var context = new DefaultHttpContext();
        context.Request.Headers[WebConnection.AddressHeader] = header;
        context.Features.Set(isFromWeb ? new WebConnection() : null);

        Assert.Equal(IPAddress.Parse(counted), WebConnection.PeerOf(context));
    }

    private int Admitted(Func<int, (IPAddress Client, string Name)> attempt, TimeSpan now = default) =>
        Enumerable.Range(0, 100).Select(attempt).Count(a => _limiter.Admit(a.Client, a.Name, now) == TimeSpan.Zero);
}

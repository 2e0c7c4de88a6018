using System.Diagnostics;
using Kcore.TestKit;
using Kcore.TestKit.Faults;
using Kcore.TestKit.Lan;

namespace Kcore.Bench.Vms;

/// <summary>Cuts the power of the host of a protected VM, or of all hosts, again and again. No flushed write may be lost.</summary>
/// <param name="cuts">Power cuts of the VM's host.</param>
/// <param name="siteCuts">Power cuts of all hosts.</param>
internal sealed class PowerCuts(int cuts, int siteCuts)
{
    /// <summary>How many power cuts of all hosts may fail to drop unflushed data. They do not count, and are repeated.</summary>
    private const int MostRepeats = 5;

    private readonly Lock _lock = new();
    private readonly long _begun = Stopwatch.GetTimestamp();
    private readonly Samples _started = new(), _leader = new(), _answered = new(), _siteStarted = new(), _siteAnswered = new();
    private int _cutsBegun, _siteCutsBegun, _repeats, _wrong;

    /// <param name="lans">The number of independent clusters. Each takes the next cut when it is ready.</param>
    /// <returns>Whether all cuts were made, and no guarantee was violated. The first violation ends the series.</returns>
    public async Task<bool> RunAsync(int lans)
    {
        string image = await VmLab.ImageAsync();
        await Task.WhenAll(Enumerable.Range(1, Math.Min(lans, cuts + siteCuts)).Select(lan => RunLanAsync(lan, image)));
        Console.WriteLine($"{_answered.Count} of {cuts} power cuts of the VM's host: started after {_started.Text("0.0")} s, "
            + $"if the node led the log {_leader.Text("0.0")} s; answered after {_answered.Text("0.0")} s");
        Console.WriteLine($"{_siteAnswered.Count} of {siteCuts} power cuts of all hosts that dropped unflushed data: "
            + $"started {_siteStarted.Text("0.0")} s after the power had returned; answered after {_siteAnswered.Text("0.0")} s");
        Console.WriteLine($"{_wrong} wrong; times are the median (least to most)");
        return _wrong == 0;
    }

    private async Task RunLanAsync(int lan, string image)
    {
        PowerCutSite? site = null;
        try
        {
            site = await PowerCutSite.StartAsync(4, Binaries.Daemon);
            using ProtectionCourse course = await ProtectionCourse.CreateAsync(site, image);
            while (Next() is var (isSite, number))
            {
                await (!isSite && number % 5 == 0 ? course.LeadAsync() : Task.CompletedTask);
                Count(lan, isSite, isSite ? await course.CutSiteAsync() : await course.CutAsync(hasPower: false));
            }
        }
        catch (Exception e)
        {
            lock (_lock)
            {
                _wrong++;
                Say(lan, $"WRONG: {e.Message}\n{e.StackTrace}\n{site?.LogTails(30)}");
            }
        }
        finally
        {
            if (site is not null)
            {
                await site.DisposeAsync();
            }
        }
    }

    /// <summary>Takes the next cut. The two kinds are mixed evenly. Returns null at the end of the series.</summary>
    private (bool IsSite, int Number)? Next()
    {
        lock (_lock)
        {
            if (_wrong > 0 || (_cutsBegun == cuts && _siteCutsBegun == siteCuts))
            {
                return null;
            }

            return _siteCutsBegun < siteCuts && _siteCutsBegun * cuts <= _cutsBegun * siteCuts ? (true, ++_siteCutsBegun) : (false, ++_cutsBegun);
        }
    }

    private void Count(int lan, bool isSite, TakeOver cut)
    {
        lock (_lock)
        {
            if (!isSite)
            {
                (cut.LedLog ? _leader : _started).Add(cut.Started.TotalSeconds);
                _answered.Add(cut.Answered.TotalSeconds);
                Say(lan, $"cut {_answered.Count}: {cut}");
            }
            else if (cut.HasLostCanary)
            {
                _siteStarted.Add(cut.Started.TotalSeconds);
                _siteAnswered.Add(cut.Answered.TotalSeconds);
                Say(lan, $"site cut {_siteAnswered.Count}: {cut}");
            }
            else
            {
                _siteCutsBegun--;
                Say(lan, $"a site cut does not count, because a host has kept its unflushed canary: {cut}");
                if (++_repeats > MostRepeats)
                {
                    throw new InvalidOperationException("the power cuts drop no unflushed data; another program probably calls sync all the time");
                }
            }
        }
    }

    private void Say(int lan, string line) => Console.WriteLine($"{Stopwatch.GetElapsedTime(_begun).TotalSeconds,5:0} s, LAN {lan}: {line}");
}

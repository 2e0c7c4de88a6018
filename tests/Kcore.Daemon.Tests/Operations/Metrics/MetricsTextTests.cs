using Kcore.Daemon.Operations.Metrics;

namespace Kcore.Daemon.Tests.Operations.Metrics;

public sealed class MetricsTextTests
{
    [Fact]
    public void A_family_is_its_help_its_type_and_a_line_for_each_value()
    {
        MetricsText text = new();
        text.Gauge("kcore_peers", "Other members.", new Sample(2, ("state", "alive")), new Sample(0, ("state", "dead")));
        text.Counter("kcore_seconds_total", "Time.", new Sample(0.125));

        Assert.Equal(
            """
            # HELP kcore_peers Other members.
            # TYPE kcore_peers gauge
            kcore_peers{state="alive"} 2
            kcore_peers{state="dead"} 0
            # HELP kcore_seconds_total Time.
            # TYPE kcore_seconds_total counter
            kcore_seconds_total 0.125

            """,
            text.ToString());
    }

    [Fact]
    public void A_label_ends_where_it_should_whatever_is_in_it()
    {
        MetricsText text = new();
        text.Gauge("a", "b", new Sample(1, ("name", "x\"} 9\n\\"), ("other", "y")));

        Assert.EndsWith("\na{name=\"x\\\"} 9\\n\\\\\",other=\"y\"} 1\n", text.ToString(), StringComparison.Ordinal);
    }

    /// <summary>Nodes with the same digest must show the same number, so the number must not be rounded.</summary>
    [Fact]
    public void A_number_of_52_bits_is_written_whole()
    {
        MetricsText text = new();
        text.Gauge("a", "b", new Sample(0xf_ffff_ffff_ffff));

        Assert.EndsWith("\na 4503599627370495\n", text.ToString(), StringComparison.Ordinal);
    }
}

using System.Globalization;

namespace Kcore.TestKit;

/// <summary>Measured values, shown as median, minimum and maximum.</summary>
public sealed class Samples
{
    private readonly List<double> _values = [];

    public int Count => _values.Count;

    public double Median => At(0.5);

    public double Mean => _values.Average();

    public double Max => At(1);

    public void Add(double value) => _values.Add(value);

    /// <summary>Returns the least value that this share of all values does not exceed (nearest rank). Of 100 values, the 99th percentile is the second largest.</summary>
    /// <param name="share">0.5 is the median, 0.99 the 99th percentile.</param>
    public double At(double share)
    {
        double[] sorted = [.. _values.Order()];
        return sorted.Length == 0 ? double.NaN : sorted[Math.Max(0, (int)Math.Ceiling(share * sorted.Length) - 1)];
    }

    /// <summary>Returns the ratio of each sample to the other's sample of the same round.</summary>
    public Samples Beside(Samples other)
    {
        Samples ratios = new();
        foreach ((double mine, double theirs) in _values.Zip(other._values))
        {
            ratios.Add(mine / theirs);
        }

        return ratios;
    }

    /// <summary>Returns the mean and its standard error.</summary>
    public string MeanText(string format)
    {
        double mean = Mean;
        double error = Math.Sqrt(_values.Sum(v => (v - mean) * (v - mean)) / Math.Max(1, _values.Count - 1) / _values.Count);
        return $"{mean.ToString(format, CultureInfo.InvariantCulture)} ± {error.ToString(format, CultureInfo.InvariantCulture)}";
    }

    public string Text(string format) => _values.Count == 0 ? "never" : string.Create(
        CultureInfo.InvariantCulture, $"{Median.ToString(format, CultureInfo.InvariantCulture)} ({_values.Min().ToString(format, CultureInfo.InvariantCulture)} to {_values.Max().ToString(format, CultureInfo.InvariantCulture)})");
}

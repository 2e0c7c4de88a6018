using System.Globalization;
using System.Text;

namespace Kcore.Daemon.Operations.Metrics;

/// <summary>One value of a metric. Its labels distinguish it from the metric's other values.</summary>
internal readonly record struct Sample(double Value, params (string Name, string Value)[] Labels);

/// <summary>Writes metrics in the text format of Prometheus, version 0.0.4 (https://prometheus.io/docs/instrumenting/exposition_formats/).</summary>
internal sealed class MetricsText
{
    public const string MediaType = "text/plain; version=0.0.4; charset=utf-8";

    private readonly StringBuilder _text = new();

    /// <summary>Adds a metric whose value may rise and fall.</summary>
    public void Gauge(string name, string help, params IEnumerable<Sample> samples) => Add(name, "gauge", help, samples);

    /// <summary>Adds a metric that only increases, except after a restart. Its name ends in <c>_total</c>.</summary>
    public void Counter(string name, string help, params IEnumerable<Sample> samples) => Add(name, "counter", help, samples);

    public override string ToString() => _text.ToString();

    private void Add(string name, string type, string help, IEnumerable<Sample> samples)
    {
        _text.Append(CultureInfo.InvariantCulture, $"# HELP {name} {help}\n# TYPE {name} {type}\n");
        foreach (Sample sample in samples)
        {
            _text.Append(name);
            if (sample.Labels.Length > 0)
            {
                _text.Append('{').AppendJoin(',', sample.Labels.Select(l => $"{l.Name}=\"{Escaped(l.Value)}\"")).Append('}');
            }

            _text.Append(CultureInfo.InvariantCulture, $" {sample.Value:R}\n");
        }
    }

    private static string Escaped(string value) => value
        .Replace("\\", "\\\\", StringComparison.Ordinal)
        .Replace("\"", "\\\"", StringComparison.Ordinal)
        .Replace("\n", "\\n", StringComparison.Ordinal);
}

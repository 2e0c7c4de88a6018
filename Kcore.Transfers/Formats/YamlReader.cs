using YamlDotNet.Core;
using YamlDotNet.Core.Events;
using YamlDotNet.RepresentationModel;

namespace Kcore.Transfers.Formats;

/// <summary>The text is not valid YAML, or it exceeds a limit of <see cref="YamlReader"/>.</summary>
/// <param name="line">Line of the mistake, counted from 1.</param>
public sealed class YamlFormatException(long line, string reason) : FormatException($"line {line}: {reason}")
{
    public long Line { get; } = line;

    /// <summary>The message without the line.</summary>
    public string Reason { get; } = reason;
}

/// <summary>
/// Loads YAML that people write. The depth and the aliases are limited while the text is parsed, because YamlDotNet builds its object model recursively and
/// computes the hash of every key, including all that its aliases stand for. A few hundred bytes could otherwise keep it busy for hours.
/// </summary>
public static class YamlReader
{
    /// <summary>Number of values that all aliases of a text may stand for, together.</summary>
    public const int MaxAliased = 100_000;

    /// <param name="text">A byte-order mark at the start of a line is ignored. It remains if several files are joined.</param>
    /// <param name="maxDepth">Maximum number of lists and mappings inside each other.</param>
    /// <exception cref="YamlFormatException">The text is not valid YAML, or it exceeds a limit.</exception>
    public static IList<YamlDocument> Load(string text, int maxDepth)
    {
        using var reader = new StringReader(text.TrimStart('\ufeff').Replace("\n\ufeff", "\n", StringComparison.Ordinal));
        var parser = new LimitedParser(new Parser(reader), maxDepth);
        try
        {
            var stream = new YamlStream();
            stream.Load(parser);
            return stream.Documents;
        }
        catch (YamlException e) when (e.Message.Contains("tab", StringComparison.Ordinal) && IndentedByTab(text, e.Start.Line) is { } line)
        {
            throw new YamlFormatException(line, "a tab indents this line, but YAML allows only blanks there");
        }
        catch (YamlException e) when (LineOf(text, e.Start.Line) is var line && line.Contains('\u00a0'))
        {
            throw new YamlFormatException(Math.Max(1, e.Start.Line), "the line has a non-breaking space, which web pages and word processors contain; replace it with a blank");
        }
        catch (YamlException e)
        {
            throw new YamlFormatException(Math.Max(1, e.Start.Line), e.Message);
        }
        catch (Exception e) when (e is InvalidOperationException or ArgumentException)
        {
            // YamlDotNet throws these exceptions without a position for a flow mapping in which a word continues on the next line,
            // and for an alias that follows a value.
            throw new YamlFormatException(parser.Line, "this is no YAML: a ',' or a '}' may be missing at the end of a line, or a ':' too many");
        }
    }

    /// <summary>True if a value is missing or <c>null</c>, which both mean that the field is not given. The word in quotes is a text.</summary>
    public static bool IsNull(YamlNode? node) =>
        node is null or YamlScalarNode { Value: null or "" } or YamlScalarNode { Style: ScalarStyle.Plain, Value: "~" or "null" or "Null" or "NULL" };

    /// <summary>Returns the first line with a tab in its indentation. YamlDotNet reports only the line where the mapping around it begins.</summary>
    private static long? IndentedByTab(string text, long first)
    {
        long line = 1;
        foreach (ReadOnlySpan<char> content in text.AsSpan().EnumerateLines())
        {
            if (line >= first && content.TrimStart(' ').StartsWith('\t'))
            {
                return line;
            }

            line++;
        }

        return null;
    }

    private static string LineOf(string text, long line) => text.Split('\n').ElementAtOrDefault((int)line - 1) ?? "";

    /// <summary>Passes on the events of a parser until they exceed a limit.</summary>
    private sealed class LimitedParser(Parser inner, int maxDepth) : IParser
    {
        private readonly Dictionary<AnchorName, int> _sizes = [];
        private readonly Stack<(AnchorName Anchor, int Before)> _open = [];
        private int _count;
        private int _aliased;

        public ParsingEvent? Current => inner.Current;

        /// <summary>The line of the last event.</summary>
        public long Line => Math.Max(1, inner.Current?.End.Line ?? 1);

        public bool MoveNext()
        {
            if (!inner.MoveNext())
            {
                return false;
            }

            switch (inner.Current)
            {
                case DocumentStart:
                    _sizes.Clear();
                    break;
                case AnchorAlias alias:
                    Expand(alias);
                    break;
                case Scalar scalar:
                    _count++;
                    Remember(scalar.Anchor, 1);
                    break;
                case NodeEvent start:
                    _open.Push((start.Anchor, _count++));
                    if (_open.Count > maxDepth)
                    {
                        throw new YamlFormatException(start.Start.Line, $"more than {maxDepth} levels inside each other");
                    }

                    break;
                case SequenceEnd or MappingEnd:
                    (AnchorName anchor, int before) = _open.Pop();
                    Remember(anchor, _count - before);
                    break;
            }

            return true;
        }

        private void Remember(AnchorName anchor, int size)
        {
            if (!anchor.IsEmpty)
            {
                _sizes[anchor] = size;
            }
        }

        private void Expand(AnchorAlias alias)
        {
            if (!_sizes.TryGetValue(alias.Value, out int size))
            {
                throw new YamlFormatException(alias.Start.Line, $"the alias *{alias.Value} stands for nothing: no complete value with &{alias.Value} comes before it");
            }

            _count += size;
            _aliased += size;
            if (_aliased > MaxAliased)
            {
                throw new YamlFormatException(alias.Start.Line, $"aliases stand for more than {MaxAliased} values");
            }
        }
    }
}

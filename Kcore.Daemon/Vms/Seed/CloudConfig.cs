using System.Text.RegularExpressions;
using Kcore.Transfers.Formats;
using static Kcore.Daemon.Vms.Seed.YamlTokenKind;

namespace Kcore.Daemon.Vms.Seed;

/// <summary>
/// Checks a cloud-config like PyYAML, with which cloud-init reads it. cloud-init ignores all of a text that PyYAML refuses: no users, no keys. Source of the
/// rules: parser.py, composer.py, constructor.py and resolver.py of PyYAML 6.
/// </summary>
internal sealed partial class CloudConfig
{
    private const int MaxDepth = 64;
    private const string StandardTag = "!<tag:yaml.org,2002:";

    private readonly List<YamlToken> _tokens;
    private readonly string _text;

    /// <summary>The values with a name for aliases. Null while a value is incomplete.</summary>
    private readonly Dictionary<string, Node?> _anchors = new(StringComparer.Ordinal);

    private int _next;
    private int _count;
    private int _aliased;

    private CloudConfig(string text) => (_tokens, _text) = CloudConfigScanner.Scan(text, MaxDepth);

    private enum Kind
    {
        Scalar,
        List,
        Mapping,
    }

    /// <param name="Plain">The text of a scalar without quotes and tag. Such a text can also mean a number, a date or null.</param>
    /// <param name="IsMergeable">True for a mapping and for a list of mappings.</param>
    private sealed record Node(Kind Kind, int At, string? Plain = null, bool IsMergeable = false)
    {
        /// <summary>The node and all nodes below it, including those that aliases repeat.</summary>
        public int Count { get; init; } = 1;
    }

    private YamlToken Next => _tokens[_next];

    /// <summary>Returns the text in a form that cloud-init reads: with blanks instead of tabs between words.</summary>
    /// <param name="isList">True for a list of parts, false for settings.</param>
    /// <exception cref="YamlFormatException">cloud-init would ignore the text.</exception>
    public static string Check(string text, bool isList)
    {
        var config = new CloudConfig(text);
        Node root = config.ReadDocument();
        return root.Plain is "" or "~" or "null" or "Null" or "NULL" || root.Kind == (isList ? Kind.List : Kind.Mapping)
            ? config._text
            : throw config.Fault(isList ? "expected a list, each line with '- '" : "expected settings, each 'name: value'", root.At);
    }

    private YamlFormatException Fault(string reason, int? at = null) => CloudConfigScanner.Fault(_text, reason, at ?? Next.At);

    private void Expect(YamlTokenKind kind, string reason) => _next = Next.Kind == kind ? _next + 1 : throw Fault(reason);

    private Node ReadDocument()
    {
        while (Next.Kind == Directive)
        {
            if (!Directives().IsMatch(Next.Text))
            {
                throw Fault($"cloud-init does not read '{Next.Text}'");
            }

            _next++;
        }

        bool isExplicit = Next.Kind == DocumentStart || _next > 0;
        if (isExplicit)
        {
            Expect(DocumentStart, "'---' is missing after a line with '%'");
        }

        Node root = Next.Kind == End || (isExplicit && Next.Kind == DocumentEnd) ? Missing() : ReadValue(isBlock: true);
        while (Next.Kind == DocumentEnd)
        {
            _next++;
        }

        return Next.Kind == End ? root : throw Fault("cloud-init reads only one YAML document, which ends before this line");
    }

    private Node Missing()
    {
        _count++;
        return new Node(Kind.Scalar, Next.At, "");
    }

    /// <summary>Reads a value that is not the name of another one.</summary>
    private Node ReadValue(bool isBlock, bool isInMapping = false)
    {
        Node node = Read(isBlock, isInMapping);
        return node.Plain is not ("=" or "<<") ? node : throw Fault($"the value {node.Plain} needs quotes", node.At);
    }

    /// <param name="isInMapping">True if a list may begin in the column of the name above it.</param>
    private Node Read(bool isBlock, bool isInMapping)
    {
        int before = _count++;
        YamlToken first = Next;
        if (first.Kind == Alias)
        {
            _next++;
            return Repeat(first);
        }

        string? anchor = null, tag = null;
        while ((Next.Kind == Anchor && anchor is null) || (Next.Kind == Tag && tag is null))
        {
            (anchor, tag) = Next.Kind == Anchor ? (Next.Text[1..], tag) : (anchor, Next.Text);
            _next++;
        }

        if (anchor is not null && !_anchors.TryAdd(anchor, null))
        {
            throw Fault($"the name &{anchor} is used twice", first.At);
        }

        Node node = Next.Kind switch
        {
            Plain or Quoted => ReadScalar(_tokens[_next++], tag),
            FlowSequence => ReadFlowList(),
            FlowMapping => ReadFlowMapping(),
            Entry when isInMapping => ReadBlockList(hasEnd: false),
            BlockSequence when isBlock => ReadBlockList(hasEnd: true),
            BlockMapping when isBlock => ReadBlockMapping(),
            _ when anchor is not null || tag is not null => ReadScalar(new YamlToken(Plain, first.At), tag),
            _ => throw Fault("a value is missing, or it needs quotes"),
        };
        if (node.Kind != Kind.Scalar && tag is not (null or "!") && NameOf(tag) != (node.Kind == Kind.List ? "seq" : "map"))
        {
            throw Unknown(tag, first.At);
        }

        node = node with { At = first.At, Count = _count - before };
        if (anchor is not null)
        {
            _anchors[anchor] = node;
        }

        return node;
    }

    private Node Repeat(YamlToken alias)
    {
        if (!_anchors.TryGetValue(alias.Text[1..], out Node? target) || target is null)
        {
            throw Fault($"{alias.Text} stands for nothing before it; text that begins with '*' needs quotes", alias.At);
        }

        _count += target.Count;
        _aliased += target.Count;
        return _aliased <= YamlReader.MaxAliased ? target with { At = alias.At } : throw Fault($"aliases stand for more than {YamlReader.MaxAliased} values", alias.At);
    }

    private Node ReadScalar(YamlToken token, string? tag)
    {
        if (tag is not (null or "!"))
        {
            bool isValue = IsValue(token.Text, NameOf(tag)) ?? throw Unknown(tag, token.At);
            return isValue ? new Node(Kind.Scalar, token.At) : throw Fault($"this is no {tag}", token.At);
        }

        if (token.Kind == Quoted)
        {
            return new Node(Kind.Scalar, token.At);
        }

        return Timestamp().Match(token.Text) is { Success: true } time && !IsTime(time.Groups) ? throw Fault($"the date {token.Text} does not exist; other text needs quotes", token.At)
            : NumberWithoutDigits().IsMatch(token.Text) ? throw Fault($"the number {token.Text} has no digits; other text needs quotes", token.At)
            : new Node(Kind.Scalar, token.At, token.Text);
    }

    private Node ReadBlockList(bool hasEnd)
    {
        _next += hasEnd ? 1 : 0;
        bool isMergeable = true;
        while (Next.Kind == Entry)
        {
            _next++;
            Node item = Next.Kind is Entry or BlockEnd || (!hasEnd && Next.Kind is Key or Value) ? Missing() : ReadValue(isBlock: true);
            isMergeable &= item.Kind == Kind.Mapping;
        }

        if (hasEnd)
        {
            Expect(BlockEnd, "this line is not an item of the list above it; check its indentation");
        }

        return new Node(Kind.List, Next.At, IsMergeable: isMergeable);
    }

    private Node ReadBlockMapping()
    {
        _next++;
        while (Next.Kind == Key)
        {
            ReadPair(isBlock: true);
        }

        Expect(BlockEnd, "this line is not aligned with the keys above it; check its indentation");
        return new Node(Kind.Mapping, Next.At, IsMergeable: true);
    }

    private Node ReadFlowList()
    {
        bool isMergeable = true;
        for (bool isFirst = true; HasNextItem(isFirst, FlowSequenceEnd, "a ',' or a ']' is missing"); isFirst = false)
        {
            bool isPair = Next.Kind == Key;
            if (isPair)
            {
                _count++;
                ReadPair(isBlock: false);
            }

            isMergeable &= isPair || ReadValue(isBlock: false).Kind == Kind.Mapping;
        }

        return new Node(Kind.List, Next.At, IsMergeable: isMergeable);
    }

    private Node ReadFlowMapping()
    {
        for (bool isFirst = true; HasNextItem(isFirst, FlowMappingEnd, "a ',' or a '}' is missing"); isFirst = false)
        {
            if (Next.Kind == Key)
            {
                ReadPair(isBlock: false);
            }
            else
            {
                CheckPair(Read(isBlock: false, isInMapping: false), Missing());
            }
        }

        return new Node(Kind.Mapping, Next.At, IsMergeable: true);
    }

    /// <summary>Skips the opening bracket or the comma before an item. Returns false after the closing bracket.</summary>
    private bool HasNextItem(bool isFirst, YamlTokenKind end, string reason)
    {
        if (isFirst)
        {
            _next++;
        }
        else if (Next.Kind != end)
        {
            Expect(Comma, reason);
        }

        if (Next.Kind != end)
        {
            return true;
        }

        _next++;
        return false;
    }

    private void ReadPair(bool isBlock)
    {
        _next++;
        Node name = Next.Kind == Value || IsAtEndOfPair(isBlock) ? Missing() : Read(isBlock, isInMapping: isBlock);
        Node? value = null;
        if (Next.Kind == Value)
        {
            _next++;
            value = IsAtEndOfPair(isBlock) ? null : ReadValue(isBlock, isInMapping: isBlock);
        }

        CheckPair(name, value ?? Missing());
    }

    private bool IsAtEndOfPair(bool isBlock) => isBlock ? Next.Kind is Key or Value or BlockEnd : Next.Kind is Comma or FlowSequenceEnd or FlowMappingEnd;

    private void CheckPair(Node name, Node value)
    {
        if (name.Kind != Kind.Scalar)
        {
            throw Fault("a name cannot be a list or a mapping; if this is a template, it was not filled in, and other text with '{' or '[' needs quotes", name.At);
        }

        if (name.Plain == "<<" && !value.IsMergeable)
        {
            throw Fault("'<<' needs a mapping", value.At);
        }
    }

    private static string NameOf(string tag) =>
        tag.StartsWith("!!", StringComparison.Ordinal) ? tag[2..] : tag.StartsWith(StandardTag, StringComparison.Ordinal) ? tag[StandardTag.Length..^1] : "";

    private YamlFormatException Unknown(string tag, int at) => Fault($"cloud-init cannot use the tag {tag} here; text that begins with '!' needs quotes", at);

    /// <summary>Whether a text is a value of the type. Null if there is no such type.</summary>
    private static bool? IsValue(string text, string type) => type switch
    {
        "str" or "null" or "python/unicode" => true,
        "bool" => Boolean().IsMatch(text),
        "int" => Integer().IsMatch(text),
        "float" => Float().IsMatch(text),
        "binary" => text.All(char.IsAscii) && IsBase64(text),
        _ => null,
    };

    /// <summary>Python skips characters that do not belong to Base64, but needs the padding at the end.</summary>
    private static bool IsBase64(string text)
    {
        int digits = 0, padding = 0;
        foreach (char c in text)
        {
            if (c == '=' && digits % 4 >= 2 && (digits % 4) + ++padding >= 4)
            {
                return true;
            }

            (digits, padding) = char.IsAsciiLetterOrDigit(c) || c is '+' or '/' ? (digits + 1, 0) : (digits, padding);
        }

        return digits % 4 == 0;
    }

    private static bool IsTime(GroupCollection parts)
    {
        return Number("year") > 0
            && Number("month") is >= 1 and <= 12
            && Number("day") >= 1 && Number("day") <= DateTime.DaysInMonth(Number("year"), Number("month"))
            && Number("hour") < 24 && Number("minute") < 60 && Number("second") < 60 && Number("zone") < 24;

        int Number(string part) => parts[part].Length == 0 ? 0 : int.Parse(parts[part].ValueSpan, System.Globalization.CultureInfo.InvariantCulture);
    }

    [GeneratedRegex(@"^%(YAML +1\.[0-9]+ *(#.*)?|(?!YAML\b|TAG\b)[0-9A-Za-z_-]+( .*)?)$", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Directives();

    [GeneratedRegex(
        @"^(?<year>[0-9]{4})-(?<month>[0-9][0-9]?)-(?<day>[0-9][0-9]?)([Tt]|[ \t]+)(?<hour>[0-9][0-9]?):(?<minute>[0-9]{2}):(?<second>[0-9]{2})(\.[0-9]*)?([ \t]*(Z|[-+](?<zone>[0-9][0-9]?)(:[0-9]{2})?))?\z"
        + @"|^(?<year>[0-9]{4})-(?<month>[0-9]{2})-(?<day>[0-9]{2})\z",
        RegexOptions.ExplicitCapture,
        matchTimeoutMilliseconds: 1000)]
    private static partial Regex Timestamp();

    [GeneratedRegex(@"^[-+]?0[bx]_+\z", RegexOptions.None, matchTimeoutMilliseconds: 1000)]
    private static partial Regex NumberWithoutDigits();

    [GeneratedRegex(@"^(yes|no|true|false|on|off)\z", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Boolean();

    [GeneratedRegex(@"^[-+]?(0b_*[01][01_]*|0x_*[0-9a-fA-F][0-9a-fA-F_]*|0[0-7_]*|[1-9][0-9_]*(:[0-9]+)*)\z", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Integer();

    [GeneratedRegex(@"^[-+]?([0-9][0-9_]*(\.[0-9_]*)?([eE][-+]?[0-9]+)?|\.[0-9][0-9_]*([eE][-+]?[0-9]+)?|\.(inf|nan))\z", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant | RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: 1000)]
    private static partial Regex Float();
}

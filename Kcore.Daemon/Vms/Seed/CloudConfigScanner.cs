using System.Buffers;
using Kcore.Transfers.Formats;

namespace Kcore.Daemon.Vms.Seed;

internal enum YamlTokenKind
{
    End,
    Directive,
    DocumentStart,
    DocumentEnd,
    BlockSequence,
    BlockMapping,
    BlockEnd,
    FlowSequence,
    FlowSequenceEnd,
    FlowMapping,
    FlowMappingEnd,
    Entry,
    Comma,
    Key,
    Value,
    Alias,
    Anchor,
    Tag,
    Plain,
    Quoted,
}

/// <param name="At">Position in the text.</param>
/// <param name="Text">A name or a value, with the escapes and line breaks of the source.</param>
internal readonly record struct YamlToken(YamlTokenKind Kind, int At, string Text = "");

/// <summary>
/// Splits YAML into tokens like PyYAML, with which cloud-init reads its data. Other YAML libraries accept more, for example <c>[curl, http://a/?b=c]</c>, for
/// which cloud-init ignores the whole text. Source of the rules: scanner.py of PyYAML 6. A test compares both with random texts. Only tabs differ: PyYAML refuses
/// them between tokens, and this scanner replaces them by blanks.
/// </summary>
internal sealed class CloudConfigScanner
{
    /// <summary>Marks the end of the text. It cannot occur inside.</summary>
    private const char Last = '\0';

    private const string Breaks = "\r\n\u0085\u2028\u2029";
    private const string EndOfLine = "\0" + Breaks;
    private const string Blanks = " \t" + EndOfLine;
    private const int MaxKeyLength = 1024;

    private static readonly SearchValues<char> _hexDigits = SearchValues.Create("0123456789abcdefABCDEF");

    private readonly char[] _text;
    private readonly int _maxDepth;
    private readonly List<YamlToken> _tokens = [];

    /// <summary>The columns of the block collections around the current one.</summary>
    private readonly Stack<int> _outer = [];

    /// <summary>By number of open brackets: a token that becomes a key if a colon follows on the same line.</summary>
    private readonly Dictionary<int, Candidate> _candidates = [];

    private int _at;
    private int _line;
    private int _column;
    private int _indent = -1;
    private int _brackets;
    private bool _mayBeKey = true;

    private CloudConfigScanner(string text, int maxDepth)
    {
        _text = [.. text, Last, Last, Last, Last];
        _maxDepth = maxDepth;
    }

    /// <param name="Index">Where the token is, or will be, in the list.</param>
    /// <param name="IsRequired">True for the first token of a line of a block mapping.</param>
    private readonly record struct Candidate(int Index, bool IsRequired, int At, int Line, int Column);

    private char Next => _text[_at];

    private bool IsAtBreak => Breaks.Contains(Next, StringComparison.Ordinal);

    private bool IsBlankAfter(int length) => Blanks.Contains(_text[_at + length], StringComparison.Ordinal);

    /// <returns>The tokens, and the text with blanks instead of tabs between them.</returns>
    /// <exception cref="YamlFormatException">PyYAML cannot read the text, or it is nested too deeply.</exception>
    public static (List<YamlToken> Tokens, string Text) Scan(string text, int maxDepth)
    {
        var scanner = new CloudConfigScanner(text, maxDepth);
        int control = Array.FindIndex(scanner._text, c => !(c is '\t' or '\n' or '\r' or '\u0085' or (>= ' ' and <= '~') or (>= '\u00a0' and <= '\ufffd')));
        if (control < text.Length)
        {
            throw scanner.Fault($"the character U+{(int)text[control]:X4} is not allowed", control);
        }

        while (scanner.Token())
        {
            // Token adds to the list.
        }

        return (scanner._tokens, new string(scanner._text, 0, text.Length));
    }

    public static YamlFormatException Fault(ReadOnlySpan<char> text, string reason, int at)
    {
        int line = 1;
        for (int i = 0; i < at; i++)
        {
            line += Breaks.Contains(text[i], StringComparison.Ordinal) && !text[i..].StartsWith("\r\n", StringComparison.Ordinal) ? 1 : 0;
        }

        return new YamlFormatException(line, reason);
    }

    private YamlFormatException Fault(string reason, int? at = null) => Fault(_text, reason, at ?? _at);

    /// <summary>Adds the next token. Returns false after the last one.</summary>
    private bool Token()
    {
        SkipBlanks();
        foreach ((int level, Candidate key) in _candidates)
        {
            if (key.Line != _line || _at - key.At > MaxKeyLength)
            {
                Drop(level);
            }
        }

        Unindent(_column);
        switch (Next)
        {
            case Last:
                Unindent(-1);
                Drop(_brackets);
                Add(YamlTokenKind.End, 0);
                return false;
            case '%' when _column == 0:
                Marker(YamlTokenKind.Directive, LengthUntil(EndOfLine));
                break;
            case '-' or '.' when IsAtMarker():
                Marker(Next == '-' ? YamlTokenKind.DocumentStart : YamlTokenKind.DocumentEnd, 3);
                break;
            case '[' or '{':
                Offer();
                _brackets++;
                CheckDepth();
                _mayBeKey = true;
                Add(Next == '[' ? YamlTokenKind.FlowSequence : YamlTokenKind.FlowMapping, 1);
                break;
            case ']' or '}':
                Drop(_brackets);
                _brackets = _brackets > 0 ? _brackets - 1 : throw Fault($"nothing opens the '{Next}'");
                _mayBeKey = false;
                Add(Next == ']' ? YamlTokenKind.FlowSequenceEnd : YamlTokenKind.FlowMappingEnd, 1);
                break;
            case ',' when _brackets > 0:
                Drop(_brackets);
                _mayBeKey = true;
                Add(YamlTokenKind.Comma, 1);
                break;
            case '-' when IsBlankAfter(1):
                Indicator(YamlTokenKind.Entry, YamlTokenKind.BlockSequence);
                _mayBeKey = true;
                break;
            case '?' when _brackets > 0 || IsBlankAfter(1):
                Indicator(YamlTokenKind.Key, YamlTokenKind.BlockMapping);
                _mayBeKey = _brackets == 0;
                break;
            case ':' when _brackets > 0 || IsBlankAfter(1):
                Colon();
                break;
            case '*' or '&':
                Anchor();
                break;
            case '!':
                Offer();
                _mayBeKey = false;
                Add(YamlTokenKind.Tag, LengthUntil(Blanks));
                break;
            case '|' or '>' when _brackets == 0:
                BlockScalar();
                break;
            case '\'' or '"':
                Quoted();
                break;
            case ',' or '|' or '>' or '%' or '@' or '`':
                throw Fault($"a value that begins with '{Next}' needs quotes");
            default:
                Plain();
                break;
        }

        return true;
    }

    private void Add(YamlTokenKind kind, int length)
    {
        _tokens.Add(new YamlToken(kind, _at, new string(_text, _at, length)));
        Skip(length);
    }

    private void Skip(int length)
    {
        for (; length > 0; length--, _at++)
        {
            if (IsAtBreak && !(Next == '\r' && _text[_at + 1] == '\n'))
            {
                _line++;
                _column = 0;
            }
            else if (!char.IsLowSurrogate(Next) && Next != '\ufeff')
            {
                _column++;
            }
        }
    }

    private int LengthUntil(string ends) => _text.AsSpan(_at).IndexOfAny(ends);

    /// <summary>Skips blanks, comments and empty lines.</summary>
    private void SkipBlanks()
    {
        Skip(_at == 0 && Next == '\ufeff' ? 1 : 0);
        while (true)
        {
            SkipSpaces();
            Skip(Next == '#' ? LengthUntil(EndOfLine) : 0);
            if (!IsAtBreak)
            {
                return;
            }

            Skip(1);
            _mayBeKey |= _brackets == 0;
        }
    }

    /// <summary>Skips blanks, and replaces tabs by them. Inside a value, a tab has a meaning that a blank lacks.</summary>
    private void SkipSpaces(bool isInValue = false)
    {
        int from = _at;
        bool isIndent = _column == 0 && _brackets == 0;
        Skip(_text.AsSpan(_at).IndexOfAnyExcept(' ', '\t'));
        Span<char> blanks = _text.AsSpan(from, _at - from);
        if (!blanks.Contains('\t'))
        {
            return;
        }

        if ((isIndent || (isInValue && LengthOfPlain() > 0)) && Next is not (Last or '#') && !IsAtBreak)
        {
            throw Fault(isIndent ? "a tab indents this line, but YAML allows only blanks there" : "a value with a tab inside needs quotes");
        }

        blanks.Replace('\t', ' ');
    }

    /// <summary>True at three dashes or dots that separate documents.</summary>
    private bool IsAtMarker() => _column == 0 && _text.AsSpan(_at, 3) is "---" or "..." && IsBlankAfter(3);

    private void Marker(YamlTokenKind kind, int length)
    {
        Unindent(-1);
        Drop(_brackets);
        _mayBeKey = false;
        Add(kind, length);
    }

    /// <summary>Remembers that the next token may become a key.</summary>
    private void Offer()
    {
        if (_mayBeKey)
        {
            Drop(_brackets);
            _candidates[_brackets] = new Candidate(_tokens.Count, _brackets == 0 && _indent == _column, _at, _line, _column);
        }
    }

    private void Drop(int level)
    {
        if (_candidates.Remove(level, out Candidate key) && key.IsRequired)
        {
            throw Fault("a ':' with a blank after it is missing after the name", key.At);
        }
    }

    private bool Indent(int column)
    {
        if (_brackets > 0 || _indent >= column)
        {
            return false;
        }

        _outer.Push(_indent);
        _indent = column;
        CheckDepth();
        return true;
    }

    private void Unindent(int column)
    {
        for (; _brackets == 0 && _indent > column; _indent = _outer.Pop())
        {
            Add(YamlTokenKind.BlockEnd, 0);
        }
    }

    private void CheckDepth()
    {
        if (_outer.Count + _brackets > _maxDepth)
        {
            throw Fault($"more than {_maxDepth} levels inside each other");
        }
    }

    /// <summary>Adds an indicator that may begin a block collection.</summary>
    private void Indicator(YamlTokenKind kind, YamlTokenKind collection)
    {
        if (_brackets == 0 && !_mayBeKey)
        {
            throw Fault($"'{Next}' is not allowed here; a value that contains it needs quotes");
        }

        if (Indent(_column))
        {
            Add(collection, 0);
        }

        Drop(_brackets);
        Add(kind, 1);
    }

    private void Colon()
    {
        if (!_candidates.Remove(_brackets, out Candidate key))
        {
            Indicator(YamlTokenKind.Value, YamlTokenKind.BlockMapping);
            _mayBeKey = _brackets == 0;
            return;
        }

        _tokens.Insert(key.Index, new YamlToken(YamlTokenKind.Key, key.At));
        if (Indent(key.Column))
        {
            _tokens.Insert(key.Index, new YamlToken(YamlTokenKind.BlockMapping, key.At));
        }

        _mayBeKey = false;
        Add(YamlTokenKind.Value, 1);
    }

    private void Anchor()
    {
        Offer();
        _mayBeKey = false;
        YamlTokenKind kind = Next == '*' ? YamlTokenKind.Alias : YamlTokenKind.Anchor;
        int length = 1;
        while (char.IsAsciiLetterOrDigit(_text[_at + length]) || _text[_at + length] is '-' or '_')
        {
            length++;
        }

        if (length == 1 || !(IsBlankAfter(length) || "?:,]}%@`".Contains(_text[_at + length], StringComparison.Ordinal)))
        {
            throw Fault($"a value that begins with '{Next}' needs quotes; the name of an anchor has only letters, digits, '-' and '_'");
        }

        Add(kind, length);
    }

    private void Quoted()
    {
        Offer();
        _mayBeKey = false;
        int from = _at;
        char quote = Next;
        for (Skip(1); Next != quote || (quote == '\'' && _text[_at + 1] == quote); Skip(1))
        {
            if (Next == Last || IsAtMarker())
            {
                throw Fault($"nothing closes the {quote}", from);
            }

            if (Next == quote)
            {
                Skip(1);
            }
            else if (Next == '\\' && quote == '"')
            {
                Skip(1);
                CheckEscape();
            }
        }

        Skip(1);
        _tokens.Add(new YamlToken(YamlTokenKind.Quoted, from, new string(_text, from + 1, _at - from - 2)));
    }

    private void CheckEscape()
    {
        int digits = Next switch { 'x' => 2, 'u' => 4, 'U' => 8, _ => 0 };
        ReadOnlySpan<char> code = _text.AsSpan(_at + 1, Math.Min(digits, _text.Length - _at - 1));
        if ((!"0abt\tnvfre \"\\/N_LPxuU".Contains(Next, StringComparison.Ordinal) && !IsAtBreak)
            || code.ContainsAnyExcept(_hexDigits)
            || (digits == 8 && code.CompareTo("00110000", StringComparison.Ordinal) >= 0))
        {
            throw Fault($"\\{Next} has no meaning in double quotes; write \\\\ for a backslash, or use single quotes");
        }
    }

    private void BlockScalar()
    {
        Drop(_brackets);
        _mayBeKey = true;
        int from = _at;
        Skip(1);
        int? increment = null;
        for (bool hasSign = false; Next is '+' or '-' ? !hasSign : char.IsAsciiDigit(Next) && increment is null; Skip(1))
        {
            hasSign |= !char.IsAsciiDigit(Next);
            increment = char.IsAsciiDigit(Next) ? Next - '0' : increment;
        }

        bool isSeparate = IsBlankAfter(0);
        SkipSpaces();
        if (increment == 0 || !isSeparate || !(IsAtBreak || Next is '#' or Last))
        {
            throw Fault($"text after '{_text[from]}' must begin on the next line");
        }

        Skip(LengthUntil(EndOfLine));
        Skip(IsAtBreak ? 1 : 0);
        int content = _at, least = Math.Max(_indent + 1, 1), widest = 0;
        while (increment is null && (Next == ' ' || IsAtBreak))
        {
            Skip(1);
            widest = Math.Max(widest, _column);
        }

        int indent = increment is { } more ? least + more - 1 : Math.Max(least, widest);
        for (SkipIndent(indent); _column == indent && Next != Last; SkipIndent(indent))
        {
            Skip(LengthUntil(EndOfLine));
            Skip(IsAtBreak ? 1 : 0);
        }

        _tokens.Add(new YamlToken(YamlTokenKind.Quoted, from, new string(_text, content, _at - content)));
    }

    private void SkipIndent(int indent)
    {
        while ((_column < indent && Next == ' ') || IsAtBreak)
        {
            Skip(1);
        }
    }

    private void Plain()
    {
        Offer();
        _mayBeKey = false;
        int from = _at, end = _at, least = _indent + 1;
        for (int length = LengthOfPlain(); length > 0; length = LengthOfPlain())
        {
            _mayBeKey = false;
            Skip(length);
            end = _at;
            SkipSpaces(isInValue: true);
            while (IsAtBreak)
            {
                Skip(1);
                _mayBeKey = true;
                if (!IsAtMarker())
                {
                    SkipSpaces(isInValue: true);
                }
            }

            if (_at == end || Next == '#' || IsAtMarker() || (_brackets == 0 && _column < least))
            {
                break;
            }
        }

        _tokens.Add(new YamlToken(YamlTokenKind.Plain, from, new string(_text, from, end - from)));
    }

    /// <summary>Length of the word that begins here, up to a blank or an indicator.</summary>
    private int LengthOfPlain()
    {
        string ends = _brackets > 0 ? Blanks + ",?[]{}" : Blanks;
        int length = 0;
        while (!ends.Contains(_text[_at + length], StringComparison.Ordinal)
            && !(_text[_at + length] == ':' && (IsBlankAfter(length + 1) || (_brackets > 0 && ",[]{}".Contains(_text[_at + length + 1], StringComparison.Ordinal)))))
        {
            length++;
        }

        return length;
    }
}

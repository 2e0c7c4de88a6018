using System.Collections.Immutable;

namespace Kcore.Ctl.Tests.Remedies;

/// <summary>A text in the sources that becomes the member <c>next</c> of an error or of a finding of the doctor.</summary>
/// <param name="Text">In it, <see cref="SourceToken.Hole"/> replaces each interpolation.</param>
/// <param name="Fault">Why the text cannot be checked. Null if it can.</param>
internal sealed record NextText(string File, int Line, string Text, string? Fault = null)
{
    /// <summary>
    /// Finds the texts in C# files. A text counts if it is assigned to something called next, or passed to a parameter with this name. If a method returns the
    /// text, its results count instead.
    /// </summary>
    /// <param name="composers">Methods that return checked commands.</param>
    public static ImmutableArray<NextText> In(IEnumerable<(string Path, string Source)> files, params string[] composers)
    {
        SourceFile[] read = [.. files.Select(f => new SourceFile(f.Path, SourceToken.Read(f.Source)))];
        var declared = new Declarations(
            read.SelectMany(f => f.Signatures()).ToLookup(s => s.Name, StringComparer.Ordinal),
            read.SelectMany(f => f.Methods()).ToLookup(m => m.Name, StringComparer.Ordinal),
            read.SelectMany(f => f.Members()).ToLookup(m => m.Name, StringComparer.Ordinal),
            [.. composers]);
        return [.. read.SelectMany(f => f.Texts(declared)).Distinct()];
    }

    private sealed record Declarations(
        ILookup<string, Signature> Signatures, ILookup<string, Method> Methods, ILookup<string, Member> Members, ImmutableHashSet<string> Composers);

    /// <summary>A method or constructor with a parameter that is called next.</summary>
    /// <param name="Position">Position of this parameter.</param>
    /// <param name="Least">Number of parameters without a default value.</param>
    /// <param name="Most">Number of all parameters.</param>
    private sealed record Signature(string Name, SourceFile File, bool IsPrivate, int Position, int Least, int Most);

    /// <summary>A method that returns a string.</summary>
    /// <param name="Body">Position of its first token after the parameters.</param>
    private sealed record Method(string Name, SourceFile File, int Body);

    /// <summary>A constant or a property of the type string.</summary>
    private sealed record Member(string Name, SourceFile File);

    private sealed class SourceFile(string path, IReadOnlyList<SourceToken> tokens)
    {
        /// <summary>Tokens before an operand that can be the result of an expression.</summary>
        private static readonly ImmutableHashSet<string> _beforeResult = ["?", ":", "??", "=>", "("];

        /// <summary>Tokens after an operand that is the result of an expression.</summary>
        private static readonly ImmutableHashSet<string> _afterResult = [":", "??", ",", "}", ")", ";"];

        public string Name => Path.GetFileNameWithoutExtension(path);

        public IEnumerable<Signature> Signatures() =>
            from i in Calls()
            let parts = Parts(i)
            let position = parts.FindIndex(DeclaresNext)
            where position >= 0
            select new Signature(tokens[i - 1].Value, this, IsPrivate(i), position, parts.Count(p => !Within(p).Any(t => t.Is("="))), parts.Count);

        public IEnumerable<Method> Methods() =>
            from i in Calls()
            where i > 2 && (tokens[i - 2].IsWord("string") || (tokens[i - 2].Is("?") && tokens[i - 3].IsWord("string")))
            let body = Closing(i) + 1
            where tokens[body].Is("=>") || tokens[body].Is("{")
            select new Method(tokens[i - 1].Value, this, body);

        public IEnumerable<Member> Members() =>
            from i in Enumerable.Range(2, Math.Max(0, tokens.Count - 3))
            where tokens[i - 1].IsWord("string") && (tokens[i - 2].IsWord("const") || tokens[i + 1].Is("{"))
            select new Member(tokens[i].Value, this);

        public IEnumerable<NextText> Texts(Declarations declared)
        {
            for (int i = 1; i < tokens.Count - 1; i++)
            {
                if (IsNext(tokens[i]) && (IsNamed(i) || IsAssigned(i)))
                {
                    foreach (NextText text in Results(i + 2, End(i + 2), declared))
                    {
                        yield return text;
                    }
                }
            }

            foreach (NextText text in Calls().SelectMany(i => Passed(i, declared)))
            {
                yield return text;
            }
        }

        private static bool IsNext(SourceToken token) => token.Kind == TokenKind.Word && token.Value is "next" or "Next";

        /// <summary>Finds the opening brackets of calls and of parameter lists.</summary>
        private IEnumerable<int> Calls() => Enumerable.Range(1, Math.Max(0, tokens.Count - 1)).Where(i => tokens[i].Is("(") && tokens[i - 1].Kind == TokenKind.Word);

        /// <summary>Detects <c>next: text</c> as an argument, and not in a conditional expression.</summary>
        private bool IsNamed(int i) => tokens[i + 1].Is(":") && (tokens[i - 1].Is("(") || tokens[i - 1].Is(","));

        /// <summary>Detects <c>string next = text</c>, <c>string Next => text</c> and <c>{ Next = text }</c>.</summary>
        private bool IsAssigned(int i) =>
            (tokens[i + 1].Is("=") || tokens[i + 1].Is("=>"))
            && (tokens[i - 1].IsWord("string") || (tokens[i - 1].Is("?") && tokens[i - 2].IsWord("string")) || tokens[i - 1].Is("{") || tokens[i - 1].Is(","));

        /// <summary>Finds the texts that a call passes to a parameter called next by its position.</summary>
        private IEnumerable<NextText> Passed(int open, Declarations declared)
        {
            string name = tokens[open - 1].IsWord("new") ? TypeOfNew(open) : tokens[open - 1].Value;
            if (!declared.Signatures.Contains(name))
            {
                return [];
            }

            List<Range> arguments = Parts(open);
            Signature[] called = [.. declared.Signatures[name].Where(s => s.Least <= arguments.Count && arguments.Count <= s.Most)];
            bool isOwn = called.Any(s => s.File == this);
            return
            [
                .. from position in called.Where(s => s.File == this || (!isOwn && !s.IsPrivate && IsForeign(open))).Select(s => s.Position).Distinct()
                   where position < arguments.Count
                   let argument = arguments[position]
                   where !DeclaresNext(argument) && !tokens[argument.Start.Value + 1].Is(":")
                   from text in Results(argument.Start.Value, argument.End.Value, declared)
                   select text,
            ];
        }

        /// <summary>
        /// Returns the type that <c>new(…)</c> creates. It is the return type of a method with one expression. Elsewhere, an error code as the first argument stands
        /// for RefusedException or Problem, whose parameters have the same order.
        /// </summary>
        private string TypeOfNew(int open)
        {
            int method = open - 3;
            for (int depth = 0; tokens[open - 2].Is("=>") && method > 1; method--)
            {
                depth += tokens[method].Is(")") ? 1 : tokens[method].Is("(") ? -1 : 0;
                if (depth == 0)
                {
                    return tokens[method].Is("(") ? tokens[method - (tokens[method - 2].Is("?") ? 3 : 2)].Value : "";
                }
            }

            return tokens[open + 1].IsWord("ErrorCode") ? "Problem" : "";
        }

        /// <summary>Returns whether a call can refer to another file: a constructor, or a member of a type or object.</summary>
        private bool IsForeign(int open) => tokens[open - 1].IsWord("new") || tokens[open - 2].IsWord("new") || tokens[open - 2].Is(".");

        private bool IsPrivate(int open)
        {
            int i = open - 1;
            while (i > 0 && !tokens[i].Is(";") && !tokens[i].Is("}") && !tokens[i].Is("{") && !tokens[i].IsWord("private"))
            {
                i--;
            }

            return tokens[i].IsWord("private");
        }

        /// <summary>Returns the strings that an expression can have as its result.</summary>
        private IEnumerable<NextText> Results(int start, int end, Declarations declared)
        {
            for (int i = start; i < end; i++)
            {
                if (i > start && !(tokens[i - 1].Kind == TokenKind.Symbol && _beforeResult.Contains(tokens[i - 1].Value)))
                {
                    // Skip the arguments of calls, indexes and property patterns, but not the arms of a switch.
                    i = tokens[i].Is("(") || tokens[i].Is("[") || (tokens[i].Is("{") && !tokens[i - 1].IsWord("switch")) ? Closing(i) : i;
                    continue;
                }

                if (tokens[i].Is("("))
                {
                    // Skip brackets whose value is only examined, for example by a switch.
                    int after = Closing(i) + 1;
                    i = after >= end || _afterResult.Contains(tokens[after].Value) ? i : after - 1;
                    continue;
                }

                int first = i, call = 0;
                for (; i + 1 < end && (tokens[i].Is(".") || tokens[i + 1].Is(".") || tokens[i + 1].Is("(") || tokens[i + 1].Is("[") || tokens[i + 1].Is("!")); i++)
                {
                    call = tokens[i + 1].Is("(") ? i + 1 : call;
                    i = tokens[i + 1].Is("(") || tokens[i + 1].Is("[") ? Closing(i + 1) - 1 : i;
                }

                if (i + 1 >= end || (tokens[i + 1].Kind == TokenKind.Symbol && _afterResult.Contains(tokens[i + 1].Value)))
                {
                    foreach (NextText text in Result(first, i, call, declared))
                    {
                        yield return text;
                    }
                }
                else if (tokens[i + 1].Is("+"))
                {
                    yield return new NextText(path, tokens[first].Line, tokens[first].Value, "write it as one string");
                }
            }
        }

        /// <param name="call">Position of the last opening bracket. 0 if the operand is no call.</param>
        private IEnumerable<NextText> Result(int first, int last, int call, Declarations declared)
        {
            SourceToken token = tokens[first];
            if (token.Kind == TokenKind.Text)
            {
                return [new NextText(path, token.Line, token.Value, token.HasTextInHole ? "an interpolation contains a string" : null)];
            }

            string name = call == 0 ? "" : tokens[call - 1].Value, type = call > 2 && tokens[call - 2].Is(".") ? tokens[call - 3].Value : "";
            if (token.Value is "null" or "default" or "throw" || IsNext(token) || IsNext(tokens[last]) || declared.Composers.Contains(name) || declared.Composers.Contains($"{type}.{name}"))
            {
                return [];
            }

            Member[] members = call == 0 ? [.. declared.Members[tokens[last].Value]] : [];
            if ((Array.Find(members, m => m.File == this) ?? (members is [var only] ? only : null)) is { } member
                && member.File.ValuesOf(member, declared).ToList() is [_, ..] values)
            {
                return values;
            }

            // A method has the same name as others in many files, so one of another file counts only if the call names its type, or if it is the only one.
            Method[] methods = [.. declared.Methods[name].Where(m => m.File == this)];
            methods = methods.Length > 0 ? methods : [.. declared.Methods[name].Where(m => m.File.Name == type)];
            methods = methods.Length > 0 ? methods : [.. declared.Methods[name]];
            return methods is [var method]
                ? method.File.ResultsOf(method, declared with { Composers = declared.Composers.Add(name) })
                : [new NextText(path, token.Line, string.Concat(Within(first..(last + 1)).Select(t => t.Value)), "it is no string")];
        }

        /// <summary>Returns the strings that the file of a member assigns to it.</summary>
        private IEnumerable<NextText> ValuesOf(Member member, Declarations declared) =>
            from i in Enumerable.Range(0, tokens.Count - 1)
            where tokens[i].IsWord(member.Name)
            let sign = tokens[i + 1].Is("{") ? Closing(i + 1) + 1 : i + 1
            where tokens[sign].Is("=")
            from text in Results(sign + 1, End(sign + 1), declared)
            select text;

        private IEnumerable<NextText> ResultsOf(Method method, Declarations declared) => tokens[method.Body].Is("=>")
            ? Results(method.Body + 1, End(method.Body + 1), declared)
            : Enumerable.Range(method.Body, Closing(method.Body) - method.Body).Where(i => tokens[i].IsWord("return")).SelectMany(i => Results(i + 1, End(i + 1), declared));

        private IEnumerable<SourceToken> Within(Range part) => tokens.Take(part);

        private bool DeclaresNext(Range part) => Enumerable.Range(part.Start.Value, part.End.Value - part.Start.Value)
            .Any(t => IsNext(tokens[t]) && (tokens[t - 1].IsWord("string") || (tokens[t - 1].Is("?") && tokens[t - 2].IsWord("string"))));

        /// <summary>Returns the tokens between the commas inside a pair of brackets.</summary>
        private List<Range> Parts(int open)
        {
            int close = Closing(open), start = open + 1;
            List<Range> parts = [];
            for (int i = start; i <= close; i++)
            {
                if (i == close || tokens[i].Is(","))
                {
                    if (i > start)
                    {
                        parts.Add(start..i);
                    }

                    start = i + 1;
                }
                else
                {
                    i = IsOpening(i) ? Closing(i) : i;
                }
            }

            return parts;
        }

        /// <summary>Returns the end of an expression.</summary>
        private int End(int start)
        {
            int i = start;
            while (!(tokens[i].Is(",") || tokens[i].Is(";") || tokens[i].Is(")") || tokens[i].Is("}") || tokens[i].Is("]")))
            {
                i = (IsOpening(i) ? Closing(i) : i) + 1;
            }

            return i;
        }

        private bool IsOpening(int i) => tokens[i].Is("(") || tokens[i].Is("[") || tokens[i].Is("{") || (tokens[i].Is("<") && IsGeneric(i));

        /// <summary>Distinguishes type arguments from a comparison.</summary>
        private bool IsGeneric(int i)
        {
            int end = i + 1;
            while (tokens[end].Kind == TokenKind.Word || tokens[end].Is(",") || tokens[end].Is("?") || tokens[end].Is(".") || tokens[end].Is("<"))
            {
                end++;
            }

            return tokens[end].Is(">");
        }

        private int Closing(int open)
        {
            string end = tokens[open].Value switch { "(" => ")", "[" => "]", "{" => "}", _ => ">" };
            int i = open + 1;
            while (!tokens[i].Is(end))
            {
                i = (IsOpening(i) ? Closing(i) : i) + 1;
            }

            return i;
        }
    }
}

using System.Collections.Immutable;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace Kcore.Ctl.Tests.Remedies;

/// <summary>A text in the sources that becomes the member <c>next</c> of an error or of a finding of the doctor.</summary>
/// <param name="Text">In it, <see cref="Hole"/> replaces each interpolation.</param>
/// <param name="Fault">Why the text cannot be checked. Null if it can.</param>
internal sealed record NextText(string File, int Line, string Text, string? Fault = null)
{
    public const char Hole = '\u0001';

    /// <summary>
    /// Finds the texts in C# files. A text counts if it is assigned to something called next, or passed to a parameter with this name. If a method returns the
    /// text, its results count instead.
    /// </summary>
    /// <param name="composers">Methods that return checked commands.</param>
    public static ImmutableArray<NextText> In(IEnumerable<(string Path, string Source)> files, params string[] composers)
    {
        SyntaxNode[] nodes = [.. files.SelectMany(f => CSharpSyntaxTree.ParseText(f.Source, path: f.Path).GetRoot().DescendantNodes())];
        var sources = new Sources(nodes);
        return [.. nodes.SelectMany(sources.GivenToNext).SelectMany(value => sources.Results(value, [.. composers])).Distinct()];
    }

    /// <summary>Returns the content of a string of any form, or null for other syntax.</summary>
    public static string? ContentOf(SyntaxNode node) => node switch
    {
        LiteralExpressionSyntax { Token.Value: string text } when !node.IsKind(SyntaxKind.DefaultLiteralExpression) => text,
        InterpolatedStringExpressionSyntax text =>
            string.Concat(text.Contents.Select(part => part is InterpolatedStringTextSyntax t ? t.TextToken.ValueText : $"{Hole}"))
                .Replace("{{", "{", StringComparison.Ordinal).Replace("}}", "}", StringComparison.Ordinal),
        _ => null,
    };

    private static NextText At(SyntaxNode node, string? fault) =>
        new(node.SyntaxTree.FilePath, node.GetLocation().GetLineSpan().StartLinePosition.Line + 1, ContentOf(node) ?? $"{node}", fault);

    /// <summary>Returns the name that a node declares or refers to, without its qualifier.</summary>
    private static string NameOf(SyntaxNode? node) => node switch
    {
        null => "",
        MemberAccessExpressionSyntax access => NameOf(access.Name),
        ConditionalAccessExpressionSyntax access => NameOf(access.WhenNotNull),
        MemberBindingExpressionSyntax binding => NameOf(binding.Name),
        QualifiedNameSyntax name => NameOf(name.Right),
        NullableTypeSyntax type => NameOf(type.ElementType),
        PredefinedTypeSyntax type => type.Keyword.Text,
        InvocationExpressionSyntax call => NameOf(call.Expression),
        _ => node.ChildTokens().FirstOrDefault(token => token.IsKind(SyntaxKind.IdentifierToken)).Text,
    };

    /// <summary>Returns the name of the type that a declaration has or returns.</summary>
    private static string TypeOf(SyntaxNode? node) => NameOf(node switch
    {
        ParameterSyntax parameter => parameter.Type,
        VariableDeclaratorSyntax { Parent: VariableDeclarationSyntax variable } => variable.Type,
        PropertyDeclarationSyntax property => property.Type,
        MethodDeclarationSyntax method => method.ReturnType,
        LocalFunctionStatementSyntax function => function.ReturnType,
        _ => null,
    });

    private static bool IsNext(SyntaxNode? node) => NameOf(node) is "next" or "Next";

    private static bool DeclaresNext(SyntaxNode? node) => TypeOf(node) is "string" && IsNext(node);

    private static bool Has(SyntaxNode? node, SyntaxKind modifier) => node?.ChildTokens().Any(token => token.IsKind(modifier)) is true;

    /// <summary>Resolves names by syntax alone, because a semantic model needs each project's references and generators.</summary>
    private sealed class Sources(SyntaxNode[] nodes)
    {
        private readonly ILookup<string, ParameterListSyntax> _signatures =
            nodes.OfType<ParameterListSyntax>().Where(list => list.Parameters.Any(DeclaresNext)).ToLookup(list => NameOf(list.Parent));

        private readonly ILookup<string, SyntaxNode> _strings = nodes.Where(node => TypeOf(node) is "string").ToLookup(NameOf);

        public IEnumerable<ExpressionSyntax> GivenToNext(SyntaxNode node) => node switch
        {
            ArgumentSyntax argument when IsNext(argument.NameColon?.Name) => [argument.Expression],
            EqualsValueClauseSyntax clause when DeclaresNext(node.Parent) => [clause.Value],
            ArrowExpressionClauseSyntax { Parent: PropertyDeclarationSyntax } clause when DeclaresNext(node.Parent) => [clause.Expression],
            AssignmentExpressionSyntax { Parent: InitializerExpressionSyntax } member when IsNext(member.Left) => [member.Right],
            ArgumentListSyntax list => Passed(list),
            _ => [],
        };

        /// <summary>Returns the strings that an expression can have as its result.</summary>
        public IEnumerable<NextText> Results(ExpressionSyntax value, ImmutableHashSet<string> composers)
        {
            return value switch
            {
                _ when ContentOf(value) is not null =>
                    [At(value, value.DescendantNodes().Any(n => ContentOf(n) is not null) ? "an interpolation contains a string" : null)],
                LiteralExpressionSyntax or ThrowExpressionSyntax or AwaitExpressionSyntax => [],
                ParenthesizedExpressionSyntax brackets => Of(brackets.Expression),
                PostfixUnaryExpressionSyntax notNull => Of(notNull.Operand),
                ElementAccessExpressionSyntax element => Of(element.Expression),
                LambdaExpressionSyntax { ExpressionBody: { } body } => Of(body),
                ConditionalExpressionSyntax choice => Of(choice.WhenTrue, choice.WhenFalse),
                SwitchExpressionSyntax choice => Of(choice.Arms.Select(arm => arm.Expression)),
                BinaryExpressionSyntax pair when pair.IsKind(SyntaxKind.CoalesceExpression) => Of(pair.Left, pair.Right),
                BinaryExpressionSyntax sum => [At(sum.Left, "write it as one string")],
                _ when value.GetFirstToken().Text is "next" or "Next" || value.GetLastToken().Text is "next" or "Next" => [],
                InvocationExpressionSyntax { Expression: MemberAccessExpressionSyntax method } when ContentOf(method.Expression) is { } =>
                    Of(method.Expression),
                InvocationExpressionSyntax call => Returned(call, composers),
                ConditionalAccessExpressionSyntax access => Of(access.WhenNotNull),
                _ => Of(Assigned(value)).DefaultIfEmpty(At(value, "it is no string")),
            };

            IEnumerable<NextText> Of(params IEnumerable<ExpressionSyntax> values) => values.SelectMany(v => Results(v, composers));
        }

        /// <summary>Finds the arguments that a call passes to a parameter called next by their position.</summary>
        private IEnumerable<ExpressionSyntax> Passed(ArgumentListSyntax list)
        {
            string name = list.Parent switch
            {
                ObjectCreationExpressionSyntax creation => NameOf(creation.Type),
                ImplicitObjectCreationExpressionSyntax { Parent: ArrowExpressionClauseSyntax body } => TypeOf(body.Parent),

                // An error code as the first argument stands for RefusedException or Problem, whose parameters have the same order.
                ImplicitObjectCreationExpressionSyntax when list.OpenParenToken.GetNextToken().Text is "ErrorCode" => "Problem",
                var call => NameOf(call),
            };
            int count = list.Arguments.Count;
            ParameterListSyntax[] fitting =
                [.. _signatures[name].Where(s => s.Parameters.Count(p => p.Default is null) <= count && count <= s.Parameters.Count)];
            bool isOwn = list.Parent is InvocationExpressionSyntax { Expression: SimpleNameSyntax }
                || fitting.Any(s => s.SyntaxTree == list.SyntaxTree);
            return from signature in fitting
                   where isOwn ? signature.SyntaxTree == list.SyntaxTree : !Has(signature.Parent, SyntaxKind.PrivateKeyword)
                   let argument = list.Arguments.ElementAtOrDefault(signature.Parameters.IndexOf(DeclaresNext))
                   where argument is { NameColon: null }
                   select argument.Expression;
        }

        private IEnumerable<NextText> Returned(InvocationExpressionSyntax call, ImmutableHashSet<string> composers)
        {
            string name = NameOf(call), type = QualifierOf(call);
            if (composers.Contains(name) || composers.Contains($"{type}.{name}"))
            {
                return [];
            }

            return Find(call, node => node is MethodDeclarationSyntax or LocalFunctionStatementSyntax && Returns(node).Any()) is { } method
                ? Returns(method).SelectMany(value => Results(value, composers.Add(name)))
                : [At(call, "it is no string")];
        }

        private static IEnumerable<ExpressionSyntax> Returns(SyntaxNode method) =>
            method.ChildNodes().Last() is ArrowExpressionClauseSyntax body
                ? [body.Expression]
                : method.DescendantNodes().OfType<ReturnStatementSyntax>().Select(exit => exit.Expression).OfType<ExpressionSyntax>();

        /// <summary>Returns the values that the file of a constant or a property assigns to it.</summary>
        private IEnumerable<ExpressionSyntax> Assigned(ExpressionSyntax use)
        {
            SyntaxNode? member =
                Find(use, n => n is PropertyDeclarationSyntax { AccessorList: { } } || Has(n.Parent?.Parent, SyntaxKind.ConstKeyword));
            return (member?.SyntaxTree.GetRoot().DescendantNodes() ?? []).Select(node => node switch
            {
                EqualsValueClauseSyntax clause when NameOf(node.Parent) == NameOf(use) => clause.Value,
                AssignmentExpressionSyntax assignment when NameOf(assignment.Left) == NameOf(use) => assignment.Right,
                _ => null,
            }).OfType<ExpressionSyntax>();
        }

        /// <summary>Finds the only declaration of a name in the same file, else in the file of the named type, else anywhere.</summary>
        private SyntaxNode? Find(ExpressionSyntax use, Func<SyntaxNode, bool> fits)
        {
            string file = $"{QualifierOf(use)}.cs";
            IEnumerable<SyntaxNode>? nearest = _strings[NameOf(use)].Where(fits)
                .GroupBy(node => node.SyntaxTree == use.SyntaxTree ? 0 : Path.GetFileName(node.SyntaxTree.FilePath) == file ? 1 : 2)
                .MinBy(group => group.Key);
            return nearest?.ToArray() is [var only] ? only : null;
        }

        private static string QualifierOf(ExpressionSyntax use) =>
            use is InvocationExpressionSyntax c ? QualifierOf(c.Expression) : NameOf((use as MemberAccessExpressionSyntax)?.Expression);
    }
}

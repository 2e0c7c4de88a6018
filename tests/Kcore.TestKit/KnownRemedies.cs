using System.Reflection;
using Kcore.Contracts;

namespace Kcore.TestKit;

public static class KnownRemedies
{
    /// <summary>Each remedy that has a name. The names of its parameters stand for their values.</summary>
    public static IEnumerable<Remedy> All => With(parameter => parameter.Name);

    /// <summary>As <see cref="All"/>, with one value for all names.</summary>
    public static IEnumerable<Remedy> WithNames(string name) => With(_ => name);

    private static IEnumerable<Remedy> With(Func<ParameterInfo, string?> nameOf) =>
        from method in typeof(Remedy).GetMethods(BindingFlags.Public | BindingFlags.Static)
        where method.ReturnType == typeof(Remedy) && method.Name is not (nameof(Remedy.Run) or nameof(Remedy.Declare))
        select (Remedy)method.Invoke(null, [.. method.GetParameters().Select(parameter => ValueOf(parameter, nameOf(parameter)))])!;

    private static object? ValueOf(ParameterInfo parameter, string? name) =>
        parameter.ParameterType.IsArray ? (string[])["443:web:443"] : name;
}

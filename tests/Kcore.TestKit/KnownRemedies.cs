using System.Reflection;
using Kcore.Contracts;

namespace Kcore.TestKit;

public static class KnownRemedies
{
    /// <summary>Each remedy that has a name. The names of its parameters stand for their values.</summary>
    public static IEnumerable<Remedy> All =>
        from method in typeof(Remedy).GetMethods(BindingFlags.Public | BindingFlags.Static)
        where method.ReturnType == typeof(Remedy) && method.Name is not (nameof(Remedy.Run) or nameof(Remedy.Declare))
        select (Remedy)method.Invoke(null, [.. method.GetParameters().Select(ValueOf)])!;

    private static object? ValueOf(ParameterInfo parameter) =>
        parameter.ParameterType.IsArray ? (string[])["443:web:443"] : parameter.Name;
}

using System.Collections.Immutable;
using System.Reflection;
using System.Runtime.CompilerServices;
using Kcore.Daemon.Requests;

namespace Kcore.Daemon.Tests.Api;

/// <summary>The routes of the daemon, without its services. Only answering a request needs them.</summary>
internal static class DeclaredRoutes
{
    public static ImmutableArray<ApiRoute> All { get; } = new RouteTable(Endpoints<IApiEndpoints>()).All;

    public static IEnumerable<T> Endpoints<T>() =>
        typeof(T).Assembly.GetTypes().Where(type => type.IsClass && type.IsAssignableTo(typeof(T))).Select(type => (T)WithoutServices(type));

    /// <summary>Returns the method and the path, with a name for each placeholder.</summary>
    public static string Line(this ApiRoute route, string name) =>
        $"{route.Method} {string.Join('/', route.Path.Split('/').Select(part => part.StartsWith('{') ? name : part))}";

    private static object WithoutServices(Type type)
    {
        object endpoints = RuntimeHelpers.GetUninitializedObject(type);
        foreach (FieldInfo field in type.GetFields(BindingFlags.NonPublic | BindingFlags.Instance))
        {
            if (field.FieldType is { IsClass: true, IsAbstract: false } && field.FieldType != typeof(string))
            {
                field.SetValue(endpoints, RuntimeHelpers.GetUninitializedObject(field.FieldType));
            }
        }

        return endpoints;
    }
}

using System.Globalization;
using Kcore.Contracts;

namespace Kcore.Client;

/// <summary>Builds URL paths that contain names. Names come from the user and can contain any character, so they are escaped.</summary>
internal static class Paths
{
    public static string Network(string name) => $"{Routes.Networks}/{Segment(name)}";

    public static string Node(string name) => $"{Routes.Nodes}/{Segment(name)}";

    public static string Nic(string network, string name) => $"{Routes.Nics}/{Segment(network)}/{Segment(name)}";

    public static string Reservation(string network, string name) => $"{Routes.Reservations}/{Segment(network)}/{Segment(name)}";

    /// <param name="name">Name of the VM, or <c>NAME@NODE</c> if several nodes have a VM with this name.</param>
    public static string Vm(string name) => $"{Routes.Vms}/{Segment(name)}";

    public static string Snapshot(string vm, string snapshot) => $"{Vm(vm)}{Routes.VmSnapshots}/{Segment(snapshot)}";

    public static string Disk(string vm, string disk) => $"{Vm(vm)}{Routes.VmDisks}/{Segment(disk)}";

    public static string VmNic(string vm, string nic) => $"{Vm(vm)}{Routes.VmNics}/{Segment(nic)}";

    public static string KeptDisk(string name) => $"{Routes.KeptDisks}/{Segment(name)}";

    /// <param name="name">A VM, or one of its snapshots as VM/SNAPSHOT.</param>
    public static string VmOrSnapshot(string name) => name.Split('/', 2) is [var vm, var snapshot] ? Snapshot(vm, snapshot) : Vm(name);

    public static string Backup(string name) => $"{Routes.Backups}/{Segment(name)}";

    public static string Group(string name) => $"{Routes.Groups}/{Segment(name)}";

    public static string Task(string id) => $"{Routes.Tasks}/{Segment(id)}";

    public static string Image(string name) => $"{Routes.Images}/{Segment(name)}";

    public static string Named(string route, string name) => $"{route}/{Segment(name)}";

    /// <summary>Adds a parameter, unless its value is null.</summary>
    public static string With(this string path, string key, string? value) =>
        value is null ? path : $"{path}{(path.Contains('?', StringComparison.Ordinal) ? '&' : '?')}{key}={Uri.EscapeDataString(value)}";

    public static string With(this string path, string key, bool flag) => path.With(key, flag ? "true" : null);

    public static string With(this string path, string key, long? number) => path.With(key, number?.ToString(CultureInfo.InvariantCulture));

    /// <summary>
    /// Escapes a name. Rejects "." and "..", because URL normalisation removes such segments even if they are escaped (RFC 3986, section 5.2.4).
    /// </summary>
    private static string Segment(string name) => name is "." or ".."
        ? throw ProblemException.Invalid($"'{name}' is not a name: use letters, digits, '-' and '_'")
        : Uri.EscapeDataString(name);
}

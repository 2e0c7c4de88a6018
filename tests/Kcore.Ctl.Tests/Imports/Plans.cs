using Kcore.Contracts;
using Kcore.Transfers.Imports;

namespace Kcore.Ctl.Tests.Imports;

internal static class Plans
{
    public static ImportPlan Of(string text, ImportChoices? choices = null, DeviceInfo[]? devices = null)
    {
        var vm = ForeignVm.Read(text);
        choices ??= new ImportChoices();
        choices.ApplyTo(vm);
        return new ImportPlan(vm, choices, [.. vm.Disks.Select(_ => ByteSize.GiB)], devices);
    }

    /// <summary>Returns a description with more text before a part of it.</summary>
    public static string With(this string text, string added, string before) => text.Swap(before, added + before);

    public static string Swap(this string text, string part, string other)
    {
        Assert.Contains(part, text, StringComparison.Ordinal);
        return text.Replace(part, other, StringComparison.Ordinal);
    }

    /// <summary>Returns the commands of the only advice with this text.</summary>
    public static string[] Advises(this ImportPlan plan, string text) =>
        [.. Assert.Single(plan.BeforeStart, advice => advice.Text.Contains(text, StringComparison.Ordinal)).Commands];

    public static void Says(this IEnumerable<string> lines, string text) => Assert.Single(lines, line => line.Contains(text, StringComparison.Ordinal));

    public static string Controllers(this ImportPlan plan) => string.Join(' ', plan.Request.Hardware!.Disks!.Value.Select(disk => disk.Controller));
}

using Kcore.SystemTests.Lab;
using Kcore.TestKit;
using Kcore.TestKit.Vms;

namespace Kcore.SystemTests.Vms;

/// <summary>Disk images of test guests. If an image cannot be built, the test is skipped with the reason.</summary>
internal static class RequiresVms
{
    public const string Qemu = "/usr/bin/qemu-system-x86_64";

    public static void Hypervisor()
    {
        Requires.Kernel();
        Assert.SkipUnless(File.Exists(Qemu), "needs the program qemu-system-x86_64 (./dev setup installs it)");
    }

    public static Task<string> TinyAsync() => OrSkipAsync(GuestImages.TinyAsync);

    public static Task<string> GenericAsync() => OrSkipAsync(GuestImages.GenericAsync);

    public static Task<string> DebianAsync() => OrSkipAsync(GuestImages.DebianAsync);

    public static Task<string> CloudAsync() => OrSkipAsync(GuestImages.CloudAsync);

    public static Task<string> SettledAsync() => OrSkipAsync(GuestImages.SettledAsync);

    private static async Task<string> OrSkipAsync(Func<Task<GuestImage>> build)
    {
        Hypervisor();
        GuestImage image = await build();
        Skip.For(image.MissingBecause);
        return image.Path!;
    }
}

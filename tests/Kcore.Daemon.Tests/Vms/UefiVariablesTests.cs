using System.Buffers.Binary;
using Kcore.Daemon.Vms.Files;

namespace Kcore.Daemon.Tests.Vms;

public sealed class UefiVariablesTests : IDisposable
{
    private const int VolumeBytes = 4096;

    private readonly string _directory = Directory.CreateTempSubdirectory("kcore-uefi-").FullName;
    private readonly string _template;
    private readonly string _variables;

    public UefiVariablesTests()
    {
        _template = Path.Combine(_directory, "template.fd");
        _variables = Path.Combine(_directory, "uefi-vars.fd");
        File.WriteAllBytes(_template, Volume(VolumeBytes));
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData(0)]
    [InlineData(30)]
    [InlineData(VolumeBytes - 1)]
    public void A_copy_that_a_power_cut_left_short_is_replaced(int bytes)
    {
        File.WriteAllBytes(_variables, Volume(VolumeBytes)[..bytes]);
        UefiVariables.Ensure(_variables, _template);
        Assert.Equal(File.ReadAllBytes(_template), File.ReadAllBytes(_variables));
    }

    [Theory]
    [InlineData(VolumeBytes)]
    [InlineData(VolumeBytes / 2)]
    public void Variables_that_the_guest_has_set_stay_also_if_another_build_of_the_firmware_made_them(int bytes)
    {
        byte[] set = Volume(bytes);
        set[^1] = 7;
        File.WriteAllBytes(_variables, set);
        UefiVariables.Ensure(_variables, _template);
        Assert.Equal(set, File.ReadAllBytes(_variables));
    }

    [Theory]
    [InlineData(VolumeBytes, false)]
    [InlineData(VolumeBytes - 1, true)]
    public void The_copy_of_a_template_of_zeros_is_replaced_only_if_it_is_short(int bytes, bool isReplaced)
    {
        File.WriteAllBytes(_template, new byte[VolumeBytes]);
        File.WriteAllBytes(_variables, new byte[bytes]);
        using (var hypervisor = new FileStream(_variables, FileMode.Open, FileAccess.Write, FileShare.ReadWrite))
        {
            UefiVariables.Ensure(_variables, _template);
            hypervisor.WriteByte(7);
        }

        Assert.Equal(isReplaced ? 0 : 7, File.ReadAllBytes(_variables)[0]);
    }

    private static byte[] Volume(int bytes)
    {
        byte[] volume = new byte[bytes];
        BinaryPrimitives.WriteInt64LittleEndian(volume.AsSpan(32), bytes);
        "_FVH"u8.CopyTo(volume.AsSpan(40));
        return volume;
    }
}

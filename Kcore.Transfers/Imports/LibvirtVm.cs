using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Transfers.Imports;

/// <summary>Translates a domain of libvirt, except for its disks and NICs (<see cref="LibvirtDevices"/>). Pure.</summary>
internal sealed class LibvirtVm(Setting domain)
{
    private readonly ForeignVm _vm = new();

    public ForeignVm Read()
    {
        _vm.Name = domain["name"];
        _vm.Hardware = new VmHardware
        {
            Machine = Machine(),
            Uuid = domain["hwuuid"] ?? domain["uuid"],
            GenerationId = domain["genid"],
            Smbios = Smbios(),
            Clock = (domain["clock/@basis"] ?? domain["clock/@offset"]) is "localtime" or "timezone" ? "localtime" : "utc",
        };
        _vm.Cpus = domain.Count("vcpu/@current") ?? domain.Count("vcpu") ?? 1;
        _vm.MemoryBytes = Bytes("memory") ?? Bytes("currentMemory") ?? throw ProblemException.Invalid("the domain has no <memory>");
        if (Bytes("currentMemory") is { } current && current < _vm.MemoryBytes)
        {
            _vm.Changed.Add($"currentMemory: the guest gets all {ByteSize.Text(_vm.MemoryBytes)}, and not only {ByteSize.Text(current)}");
        }

        if (domain.All("os/boot").Select(boot => boot["@dev"]).TakeWhile(kind => kind != "hd").Contains("network", StringComparer.Ordinal))
        {
            _vm.Lost.Add(ForeignVm.NoNetworkBoot);
        }

        // Unraid names the system in its own template.
        string? os = domain["metadata/libosinfo/os/@id"], template = domain["metadata/vmtemplate/@os"];
        bool isWindows = os?.Contains("microsoft.com/win", StringComparison.Ordinal)
            ?? (template?.StartsWith("windows", StringComparison.Ordinal) == true || domain.Find("features/hyperv") is not null);
        (_vm.Os, _vm.OsName) = (isWindows ? "windows" : "linux", os ?? template ?? "");
        ReadFirmware();
        Setting devices = domain.Find("devices") ?? throw ProblemException.Invalid("the domain has no <devices>");
        devices.Label = "";
        ReadTpm(devices);
        new LibvirtDevices(devices, _vm).Read();

        _vm.Replace(ForeignVm.OwnProcessor, domain, "cpu", "features/hyperv");
        _vm.Replace(ForeignVm.OwnDevices, devices, "graphics", "video", "serial", "console", "input", "memballoon", "channel");
        _vm.Replace("Kcore's timers and rules for restarts apply", domain, "clock/timer", "pm", "on_poweroff", "on_reboot", "on_crash");
        domain.Skip("@id", "currentMemory", "vcpu/@placement", "os/boot", "features/acpi", "features/apic", "features/smm", "devices/emulator");
        return _vm;
    }

    private string Machine()
    {
        string machine = domain["os/type/@machine"] ?? "pc";
        string? obstacle = domain["@type"] is not ("kvm" or "qemu") and var type ? $"is for the hypervisor '{type}'"
            : domain["os/type/@arch"] is not (null or "x86_64" or "i686") and var architecture ? $"is for {architecture}"
            : machine != "q35" && !machine.StartsWith("pc", StringComparison.Ordinal) ? $"has the machine type {machine}"
            : domain["os/kernel"] is not null ? "boots a kernel from its host"
            : null;
        if (obstacle is not null)
        {
            throw ProblemException.Invalid($"the domain {obstacle}", null, "Kcore imports PCs of QEMU that boot from a disk");
        }

        if (machine.Split('-') is ["pc", "q35" or "i440fx", var version] && Version.TryParse(version, out _))
        {
            return machine;
        }

        // Distributions have their own types, such as pc-q35-rhel9.4.0.
        string family = machine.Contains("q35", StringComparison.Ordinal) ? "q35" : "i440fx";
        if (machine is not ("pc" or "q35"))
        {
            _vm.Changed.Add($"machine: the newest {family} replaces {machine}");
        }

        return family;
    }

    private SmbiosSystem? Smbios()
    {
        if (domain.Find("os/smbios") is not { } smbios)
        {
            return null;
        }

        if (smbios["@mode"] != "sysinfo")
        {
            _vm.Lose(smbios);
            return null;
        }

        domain.Skip("sysinfo/@type");
        ILookup<string?, string> entries = domain.All("sysinfo/system/entry").ToLookup(e => e["@name"], e => e.Value, StringComparer.Ordinal);
        return SmbiosTexts.Read(name => entries[name].FirstOrDefault());
    }

    /// <summary>KB is 1000 bytes, and K and KiB are 1024.</summary>
    private long? Bytes(string path)
    {
        string unit = domain[$"{path}/@unit"]?.ToLowerInvariant() ?? "k";
        int power = "bkmgt".IndexOf(unit[0], StringComparison.Ordinal);
        long factor = power >= 0 ? (long)Math.Pow(unit is [_, 'b'] ? 1000 : 1024, power)
            : throw ProblemException.Invalid($"{path} has the unknown unit '{unit}'");
        return domain.Number(path, long.MaxValue / factor) * factor;
    }

    private void ReadFirmware()
    {
        if (domain["os/@firmware"] != "efi" && domain["os/loader/@type"] != "pflash")
        {
            _vm.Replace("the VM boots with the BIOS of QEMU", domain, "os/loader");
            return;
        }

        bool isSecure = domain["os/loader/@secure"] == "yes"
            || domain.All("os/firmware/feature").Any(feature => feature["@name"] == "secure-boot" && feature["@enabled"] == "yes");
        _vm.Firmware = isSecure ? ForeignVm.SecureBoot : ForeignVm.Uefi;
        string path = domain["os/nvram"] ?? domain["os/nvram/source/@file"] ?? $"/var/lib/libvirt/qemu/nvram/{_vm.Name}_VARS.fd";
        _vm.Variables = domain["os/loader/@stateless"] == "yes" ? null : new ForeignFile("nvram", path, domain["os/nvram/@format"] ?? "raw");
        domain.Skip("os/loader", "os/nvram", "os/firmware");
    }

    private void ReadTpm(Setting devices)
    {
        if (devices.Find("tpm") is not { } tpm)
        {
            return;
        }

        if (tpm["backend/@type"] != "emulator")
        {
            _vm.Lose(tpm, "only an emulated TPM can leave its host");
            return;
        }

        string version = tpm["backend/@version"] ?? "2.0";
        string path = tpm["backend/source/@path"] ?? $"/var/lib/libvirt/swtpm/{domain["uuid"]}/{(version == "1.2" ? "tpm1.2" : "tpm2")}";
        _vm.Hardware = _vm.Hardware with { Tpm = tpm["@model"] == "tpm-crb" ? "crb" : "tis", TpmVersion = version };
        _vm.TpmState = new ForeignFile("tpm", tpm.Find("backend/encryption") is null ? path : null, "raw");
        tpm.Skip("backend", "alias");
    }
}

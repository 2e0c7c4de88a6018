using Kcore.Daemon.Vms.Drivers;

namespace Kcore.Daemon.Tests.Vms.Drivers;

/// <summary>The features of a real CPU, with the names of QEMU.</summary>
/// <remarks>
/// The N100 has the flags of the /proc/cpuinfo in "ASRock N100DC-ITX snd_usb_audio problems" (alsa-devel, 2 May 2024), which lack PCID. The others have
/// the features that QEMU reported with KVM, from tests/cputestdata/x86_64-cpuid-NAME.json of libvirt 11.3, without <c>kvm*</c> and <c>vmx-*</c>.
/// </remarks>
/// <param name="Level">The x86-64 level of the CPU.</param>
/// <param name="Models">The models of QEMU 7.2 that need no other features.</param>
internal sealed record RecordedCpu(string Name, string Vendor, int Level, string Features, string Models)
{
    public static readonly RecordedCpu[] All =
    [
        new(
            "N100", "GenuineIntel", 3,
            """
            3dnowprefetch abm acpi adx aes apic arat arch-capabilities arch-lbr avx avx-vnni avx2 bmi1 bmi2 clflush clflushopt clwb cmov cx16 cx8 de ds
            ds-cpl dtes64 erms est f16c flush-l1d fma fpu fsgsbase fsrm fxsr gfni ht ibrs-all intel-pt invpcid lahf-lm lm mca mce md-clear mmx monitor
            movbe movdir64b movdiri msr mtrr nx pae pat pbe pclmulqdq pdcm pdpe1gb pge pku pni popcnt pse pse36 rdpid rdrand rdseed rdtscp sep serialize
            sha-ni smap smep spec-ctrl split-lock-detect ss ssbd sse sse2 sse4.1 sse4.2 ssse3 stibp syscall tm tm2 tsc tsc-adjust tsc-deadline umip vaes
            vme vmx vpclmulqdq waitpkg x2apic xgetbv1 xsave xsavec xsaveopt xsaves xtpr
            """,
            """
            Conroe-v1 IvyBridge-v1 IvyBridge-v2 Nehalem-v1 Nehalem-v2 Penryn-v1 SandyBridge-v1 SandyBridge-v2 Westmere-v1 Westmere-v2
            """),
        new(
            "Core-i5-650", "GenuineIntel", 2,
            """
            aes apic arat clflush cmov cx16 cx8 de fpu fxsr hypervisor lahf-lm lm mca mce mmx msr mtrr nx pae pat pclmulqdq pge pni popcnt pse pse36
            rdtscp sep ss sse sse2 sse4.1 sse4.2 ssse3 syscall tsc tsc-adjust tsc-deadline vme x2apic
            """,
            """
            Conroe-v1 Nehalem-v1 Penryn-v1 Westmere-v1
            """),
        new(
            "Atom-P5362", "GenuineIntel", 2,
            """
            3dnowprefetch aes amd-ssbd amd-stibp apic arat arch-capabilities cldemote clflush clflushopt clwb cmov cx16 cx8 de erms fpu fsgsbase fxsr
            gfni hypervisor ibpb ibrs-all lahf-lm lm mca mce md-clear mds-no mmx movbe movdir64b movdiri msr mtrr nx pae pat pclmulqdq pdcm pge pni
            popcnt pschange-mc-no pse pse36 rdctl-no rdpid rdrand rdseed rdtscp sep sha-ni skip-l1dfl-vmentry smap smep spec-ctrl ss ssbd sse sse2
            sse4.1 sse4.2 ssse3 stibp syscall tsc tsc-adjust tsc-deadline umip vme vmx x2apic xgetbv1 xsave xsavec xsaveopt xsaves
            """,
            """
            Conroe-v1 Nehalem-v1 Nehalem-v2 Penryn-v1 Westmere-v1 Westmere-v2
            """),
        new(
            "Xeon-E5-2609-v3", "GenuineIntel", 3,
            """
            abm aes apic arat avx avx2 bmi1 bmi2 clflush cmov cx16 cx8 de erms f16c fma fpu fsgsbase fxsr hypervisor invpcid lahf-lm lm mca mce mmx
            movbe msr mtrr nx pae pat pcid pclmulqdq pdpe1gb pge pni popcnt pse pse36 rdrand rdtscp sep smep spec-ctrl ss sse sse2 sse4.1 sse4.2 ssse3
            syscall tsc tsc-adjust tsc-deadline vme x2apic xsave xsaveopt
            """,
            """
            Conroe-v1 Haswell-v2 Haswell-v4 IvyBridge-v1 IvyBridge-v2 Nehalem-v1 Nehalem-v2 Penryn-v1 SandyBridge-v1 SandyBridge-v2 Westmere-v1
            Westmere-v2
            """),
        new(
            "Core-i7-8550U", "GenuineIntel", 3,
            """
            3dnowprefetch abm adx aes apic arat arch-capabilities avx avx2 bmi1 bmi2 clflush clflushopt cmov cx16 cx8 de erms f16c fma fpu fsgsbase fxsr
            hypervisor invpcid lahf-lm lm mca mce md-clear mmx movbe mpx msr mtrr nx pae pat pcid pclmulqdq pdpe1gb pge pni popcnt pschange-mc-no pse
            pse36 rdrand rdseed rdtscp sep skip-l1dfl-vmentry smap smep spec-ctrl ss ssbd sse sse2 sse4.1 sse4.2 ssse3 stibp syscall tsc tsc-adjust
            tsc-deadline umip vme vmx x2apic xgetbv1 xsave xsavec xsaveopt xsaves
            """,
            """
            Broadwell-v2 Broadwell-v4 Conroe-v1 Haswell-v2 Haswell-v4 IvyBridge-v1 IvyBridge-v2 Nehalem-v1 Nehalem-v2 Penryn-v1 SandyBridge-v1
            SandyBridge-v2 Skylake-Client-v3 Skylake-Client-v4 Westmere-v1 Westmere-v2
            """),
        new(
            "Xeon-Platinum-9242", "GenuineIntel", 4,
            """
            3dnowprefetch abm adx aes amd-ssbd apic arat arch-capabilities avx avx2 avx512bw avx512cd avx512dq avx512f avx512vl avx512vnni bmi1 bmi2
            clflush clflushopt clwb cmov cx16 cx8 de erms f16c fma fpu fsgsbase fxsr hle hypervisor ibpb ibrs-all invpcid lahf-lm lm mca mce md-clear
            mds-no mmx movbe mpx msr mtrr nx pae pat pcid pclmulqdq pdpe1gb pge pku pni popcnt pschange-mc-no pse pse36 rdctl-no rdrand rdseed rdtscp
            rtm sep skip-l1dfl-vmentry smap smep spec-ctrl ss ssbd sse sse2 sse4.1 sse4.2 ssse3 stibp syscall tsc tsc-adjust tsc-deadline tsx-ctrl umip
            vme vmx x2apic xgetbv1 xsave xsavec xsaveopt xsaves
            """,
            """
            Broadwell-v1 Broadwell-v2 Broadwell-v3 Broadwell-v4 Cascadelake-Server-v1 Cascadelake-Server-v2 Cascadelake-Server-v3 Cascadelake-Server-v4
            Cascadelake-Server-v5 Conroe-v1 Haswell-v1 Haswell-v2 Haswell-v3 Haswell-v4 IvyBridge-v1 IvyBridge-v2 Nehalem-v1 Nehalem-v2 Penryn-v1
            SandyBridge-v1 SandyBridge-v2 Skylake-Client-v1 Skylake-Client-v2 Skylake-Client-v3 Skylake-Client-v4 Skylake-Server-v1 Skylake-Server-v2
            Skylake-Server-v3 Skylake-Server-v4 Skylake-Server-v5 Westmere-v1 Westmere-v2
            """),
        new(
            "Opteron-6234", "AuthenticAMD", 2,
            """
            3dnowprefetch abm aes apic arat avx clflush cmov cmp-legacy cr8legacy cx16 cx8 de fma4 fpu fxsr fxsr-opt hypervisor lahf-lm lm mca mce
            misalignsse mmx mmxext msr mtrr npt nrip-save nx osvw pae pat pclmulqdq pdpe1gb pge pni popcnt pse pse36 sep sse sse2 sse4.1 sse4.2 sse4a
            ssse3 syscall tsc tsc-adjust tsc-deadline vme x2apic xop xsave
            """,
            """
            Conroe-v1 Nehalem-v1 Penryn-v1 Westmere-v1
            """),
        new(
            "Ryzen-9-3900X-12-Core", "AuthenticAMD", 3,
            """
            3dnowprefetch abm adx aes amd-ssbd apic arat arch-capabilities avx avx2 bmi1 bmi2 clflush clflushopt clwb clzero cmov cmp-legacy cr8legacy
            cx16 cx8 de f16c fma fpu fsgsbase fxsr fxsr-opt hypervisor ibpb lahf-lm lm mca mce mds-no misalignsse mmx mmxext movbe msr mtrr npt
            nrip-save nx osvw pae pat pclmulqdq pdpe1gb perfctr-core pge pni popcnt pschange-mc-no pse pse36 rdctl-no rdpid rdrand rdseed rdtscp sep
            sha-ni skip-l1dfl-vmentry smap smep ssbd sse sse2 sse4.1 sse4.2 sse4a ssse3 stibp svm syscall tsc tsc-adjust tsc-deadline umip virt-ssbd vme
            wbnoinvd x2apic xgetbv1 xsave xsavec xsaveerptr xsaveopt xsaves
            """,
            """
            Conroe-v1 EPYC-v1 EPYC-v2 EPYC-v3 Nehalem-v1 Opteron_G3-v1 Penryn-v1 SandyBridge-v1 Westmere-v1
            """),
        new(
            "EPYC-7502-32-Core", "AuthenticAMD", 3,
            """
            3dnowprefetch abm adx aes amd-ssbd amd-stibp apic arat arch-capabilities avx avx2 bmi1 bmi2 clflush clflushopt clwb clzero cmov cmp-legacy
            cr8legacy cx16 cx8 de f16c fma fpu fsgsbase fxsr fxsr-opt hypervisor ibpb lahf-lm lm mca mce mds-no misalignsse mmx mmxext movbe msr mtrr
            npt nrip-save nx osvw pae pat pclmulqdq pdpe1gb perfctr-core pge pni popcnt pschange-mc-no pse pse36 rdctl-no rdpid rdrand rdseed rdtscp sep
            sha-ni skip-l1dfl-vmentry smap smep spec-ctrl ssbd sse sse2 sse4.1 sse4.2 sse4a ssse3 stibp svm syscall tsc tsc-adjust tsc-deadline umip
            virt-ssbd vme wbnoinvd x2apic xgetbv1 xsave xsavec xsaveerptr xsaveopt xsaves
            """,
            """
            Conroe-v1 EPYC-Rome-v1 EPYC-v1 EPYC-v2 EPYC-v3 Nehalem-v1 Nehalem-v2 Opteron_G3-v1 Penryn-v1 SandyBridge-v1 SandyBridge-v2 Westmere-v1
            Westmere-v2
            """),
    ];

    public static RecordedCpu Named(string name) => All.Single(cpu => cpu.Name == name);

    public bool Has(string feature) => Words(Features).Contains(feature, StringComparer.Ordinal);

    /// <summary>Returns what the daemon reads from a QEMU on this CPU.</summary>
    public ProcessorModels Probe()
    {
        string models = string.Join(", ", Words(Models).Select(name => $$"""{"name": "{{name}}", "migration-safe": true, "unavailable-features": []}"""));
        string features = string.Join(", ", Words(Features).Select(name => $"\"{name}\": true"));
        return ProcessorModels.Parse(Vendor, "{\"return\": [" + models + "]}\n{\"return\": {\"model\": {\"props\": {" + features + "}}}}")!;
    }

    private static string[] Words(string text) => text.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries);
}

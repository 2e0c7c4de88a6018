using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Clones;
using Kcore.Transfers.Manifests;

namespace Kcore.Ctl.Commands.Manifests;

/// <summary>Resolves the fields <c>from</c> and <c>renamedFrom</c>. They act only while the VM is missing, so a manifest can be applied again.</summary>
internal static class ManifestOrigins
{
    /// <summary>Returns manifests with complete requests. They have one of the fields only if the VM is to be copied or renamed now.</summary>
    public static ImmutableArray<Manifest> Resolve(Session session, ImmutableArray<Manifest> manifests, bool updates)
    {
        if (!manifests.Any(m => m is Manifest.Vm { From: not null } or Manifest.Vm { RenamedFrom: not null }))
        {
            return manifests;
        }

        HashSet<string> present = [.. session.Client.ListVms().Value.Select(vm => vm.Name)];
        return [.. manifests.Select(m => m is Manifest.Vm vm ? Resolve(session, vm, present, updates) : m)];
    }

    private static Manifest.Vm Resolve(Session session, Manifest.Vm vm, HashSet<string> present, bool updates)
    {
        string? former = !present.Contains(vm.Name) && vm.RenamedFrom is { } old && present.Contains(old) ? old : null;
        try
        {
            if (former is not null && !updates)
            {
                throw CommandFailure.Invalid($"VM '{former}' exists, and only kctl apply renames it", Remedy.Run("kctl apply --help"));
            }

            vm = vm with { RenamedFrom = former };
            if (vm.From is null || !present.Contains(former ?? vm.Name))
            {
                return vm;
            }

            CreateVmRequest copy = CloneJob.SpecOf(session.Client, former ?? vm.Name);
            return vm with
            {
                From = null,
                Request = vm.Request with { Disks = copy.Disks, Os = vm.Request.Os ?? copy.Os, Hardware = vm.Request.Hardware ?? copy.Hardware },
            };
        }
        catch (ProblemException failure)
        {
            throw vm.Locate(failure);
        }
    }
}

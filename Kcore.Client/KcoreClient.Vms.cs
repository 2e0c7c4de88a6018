using System.Collections.Immutable;
using Kcore.Contracts;

namespace Kcore.Client;

// VMs and their consoles. A VM is named as NAME, or as NAME@NODE.
public sealed partial class KcoreClient
{
    public Reply<ImmutableArray<VmSummary>> ListVms() => List(Routes.Vms, Json.ImmutableArrayVmSummary);

    public Reply<VmReceipt> CreateVm(CreateVmRequest request, bool update = false, Action<VmProgress>? onProgress = null) =>
        FollowVm(Routes.Vms.With("update", update), Body(request, Json.CreateVmRequest), onProgress);

    /// <summary>Checks a creation, and changes nothing.</summary>
    public Reply<VmReceipt> CreateVm(CreateVmRequest request, DryRun dryRun, Action<VmProgress>? onProgress = null) =>
        FollowVm(dryRun.AddTo(Routes.Vms), Body(request, Json.CreateVmRequest), onProgress);

    public Reply<VmSpecReport> ListVmSpecs() => Get(Routes.VmSpecs, Json.VmSpecReport);

    public Reply<VmDetail> GetVm(string vm) => Get(Paths.Vm(vm), Json.VmDetail);

    public Reply<VmReceipt> SetVm(string vm, SetVmRequest request) => Patch(Paths.Vm(vm), Body(request, Json.SetVmRequest), Json.VmReceipt);

    public Reply<VmReceipt> DeleteVm(string vm, bool force = false, bool keepDisk = false) =>
        Delete(Paths.Vm(vm).With("force", force).With("keepDisk", keepDisk), Json.VmReceipt);

    public Reply<VmReceipt> StartVm(string vm) => Post(Paths.Vm(vm) + Routes.Start, [], Json.VmReceipt);

    public Reply<VmReceipt> StopVm(string vm, StopVmRequest request) => ShutDown(Paths.Vm(vm) + Routes.Stop, request);

    public Reply<VmReceipt> RestartVm(string vm, StopVmRequest request, bool dryRun = false) =>
        ShutDown((Paths.Vm(vm) + Routes.Restart).With("dryRun", dryRun), request);

    public Reply<VmReceipt> RenameVm(string vm, RenameVmRequest request) =>
        Post(Paths.Vm(vm) + Routes.Rename, Body(request, Json.RenameVmRequest), Json.VmReceipt);

    public Reply<VmReceipt> CopyVm(string vm, CopyVmRequest request, Action<VmProgress>? onProgress = null) =>
        FollowVm(Paths.Vm(vm) + Routes.Copy, Body(request, Json.CopyVmRequest), onProgress);

    public Reply<VmReceipt> MoveVm(string vm, MoveVmRequest request, Action<VmProgress>? onProgress = null, bool dryRun = false) =>
        FollowVm((Paths.Vm(vm) + Routes.Move).With("dryRun", dryRun), Body(request, Json.MoveVmRequest), onProgress);

    public Reply<VmReceipt> FailOverVm(string vm, bool force = false, bool ownerIsOff = false) =>
        Post((Paths.Vm(vm) + Routes.Failover).With("force", force).With("ownerIsOff", ownerIsOff), [], Json.VmReceipt);

    public Reply<ChangeReceipt> AbandonVm(string vm, bool dryRun = false) => Post((Paths.Vm(vm) + Routes.Abandon).With("dryRun", dryRun), []);

    public Reply<VmPing> PingVm(string vm) => Get(Paths.Vm(vm) + Routes.Ping, Json.VmPing);

    public Reply<VmDiagnosis> DiagnoseVm(string vm) => Get(Paths.Vm(vm) + Routes.VmDoctor, Json.VmDiagnosis);

    public Reply<NicInfo> AttachVmNic(string vm, VmNicRequest request) => Post(Paths.Vm(vm) + Routes.VmNics, Body(request, Json.VmNicRequest), Json.NicInfo);

    public Reply<NicInfo> DetachVmNic(string vm, string nic) => Delete(Paths.VmNic(vm, nic), Json.NicInfo);

    public void OpenConsole(string vm, Action<ApiStream> use) => Connection.Upgrade(Paths.Vm(vm) + Routes.Console, Routes.ConsoleProtocol, ReadTimeout, use);

    public void GetVmLog(string vm, bool follow, Action<ReadOnlySpan<byte>> onPiece) =>
        Connection.Copy(HttpMethod.Get, (Paths.Vm(vm) + Routes.Log).With("follow", follow), null, TimeoutOf(follow), onPiece);

    /// <summary>Only the daemon knows the timeout of the VM. It then needs up to two minutes to kill and start a hypervisor.</summary>
    private Reply<VmReceipt> ShutDown(string path, StopVmRequest request) =>
        Within(TimeSpan.FromMinutes(2, seconds: request.Force == true ? 0 : request.TimeoutSeconds ?? StopVmRequest.LongestSeconds))
            .Post(path, Body(request, Json.StopVmRequest), Json.VmReceipt);
}

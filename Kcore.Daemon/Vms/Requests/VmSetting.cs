using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Validation;
using Kcore.Daemon.Events;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Seed;
using Kcore.Gossip;

namespace Kcore.Daemon.Vms.Requests;

/// <summary>The rules for one setting of <see cref="VmSpec"/>, which <c>create</c>, <c>set</c> and <c>apply</c> share. Pure.</summary>
/// <param name="Field">The name in <see cref="VmReceipt.Fields"/>.</param>
/// <param name="Title">The name in events.</param>
/// <param name="Value">Null if the VM does not use the setting, so that it needs no feature.</param>
/// <param name="Read">Validates the value of a request, and applies it. A missing value changes nothing.</param>
/// <param name="Write">The reverse of <paramref name="Read"/>.</param>
internal sealed record VmSetting(
    string Field, string Title, Func<VmSpec, object?> Value,
    Func<VmSpec, CreateVmRequest, VmSpec> Read, Func<VmSpec, CreateVmRequest, CreateVmRequest> Write)
{
    /// <summary>Number of characters at its end by which a key without a comment is named.</summary>
    private const int KeyEnd = 8;

    public static ImmutableArray<VmSetting> All { get; } =
    [
        new("cpu", "CPUs", s => s.Cpus,
            (s, r) => s with { Cpus = VmRequest.CheckCpus(r.Cpu) ?? s.Cpus },
            (s, r) => r with { Cpu = s.Cpus }),

        // Each command checks the size itself, because its remedy differs.
        new("memoryBytes", "memory", s => ByteSize.Text(s.MemoryBytes),
            (s, r) => s with { MemoryBytes = r.MemoryBytes ?? s.MemoryBytes },
            (s, r) => r with { MemoryBytes = s.MemoryBytes }),
        new("restart", "restart", s => VmRequest.NameOf(s.Restart),
            (s, r) => s with { Restart = VmRequest.CheckRestart(r.Restart) ?? s.Restart },
            (s, r) => r with { Restart = VmRequest.NameOf(s.Restart) }),
        new("after", "starts after", s => s.After is { } order ? $"{order.Vm} or {order.Seconds} s" : null,
            (s, r) => s with { After = StartOrders.Check(r.After, r.AfterTimeoutSeconds, s.After) },
            (s, r) => r with
            {
                After = s.After?.Vm,
                AfterTimeoutSeconds = s.After?.Seconds is StartOrder.UsualSeconds ? null : s.After?.Seconds,
            }),
        new("shutdownTimeoutSeconds", "shutdown timeout", s => s.ShutdownSeconds,
            (s, r) => r.ShutdownTimeoutSeconds is { } seconds ? s with { ShutdownSeconds = CheckShutdown(seconds) } : s,
            (s, r) => r with { ShutdownTimeoutSeconds = s.ShutdownSeconds })
        { Text = s => $"{s.ShutdownTimeout().TotalSeconds:0} s" },
        new("apart", "apart", s => s.Apart,
            (s, r) => r.Apart is null ? s : s with { Apart = CheckApart(r.Apart) },
            (s, r) => r with { Apart = s.Apart }),
        new(InheritedGroups.Field, "inherited groups", s => s.InheritedGroups,
            (s, r) => r.InheritedGroups is null ? s : s with { InheritedGroups = InheritedGroups.Check(r.InheritedGroups) },
            (s, r) => r with { InheritedGroups = s.InheritedGroups }) { Needs = Feature.InheritedGroups },

        // ProcessorChoice reads the type, because it needs the host. A chosen type is not written, so that a backup runs on other CPUs.
        new("cpuType", "CPU type", s => s.Processor is { Model: not VmProcessor.OfHost } named ? named.Describe() : null,
            (s, _) => s,
            (s, r) => r with { CpuType = s.Processor is { IsRequested: true } ? s.Processor.Model : null })
        { Text = s => s.Processor?.Describe() ?? VmProcessor.OfHost },
        new(HardwareChanges.Controller, "controller", s => s.Controller,
            (s, r) => r.Controller is null ? s : s with { Controller = ChosenModels.CheckController(r.Controller) },
            (s, r) => r with { Controller = s.Controller }) { Text = s => s.Controller ?? "default" },
        new("description", "description", s => s.Description is null ? null : $"\"{s.Description}\"",
            (s, r) => r.Description is null ? s : s with { Description = VmNotes.CheckDescription(r.Description) },
            (s, r) => r with { Description = s.Description }),
        new("labels", "labels", s => s.Labels,
            (s, r) => r.Labels is null ? s : s with { Labels = VmNotes.CheckLabels(r.Labels) },
            (s, r) => r with { Labels = VmNotes.LabelsIn(s.Labels) }),
        new("sshKeys", "SSH keys", s => RevisionOf(s),
            (s, r) => SshKeys.Parse(string.Join('\n', r.SshKeys ?? []), "sshKeys") is { IsEmpty: false } keys
                && !keys.SequenceEqual(s.SshKeys, StringComparer.Ordinal) ? s.WithKeys(keys) : s,
            (s, r) => r with { SshKeys = s.SshKeys.IsEmpty ? null : s.SshKeys, SshKeysRevision = RevisionOf(s) })
        { Text = KeysOf },
        new("password", "password", s => s.PasswordHash,
            (s, r) => s with { PasswordHash = GuestPassword.CheckHash(r.PasswordHash) ?? s.PasswordHash },
            (s, r) => r with { PasswordHash = s.PasswordHash })
        {
            OldText = s => s.PasswordHash is null or GuestPassword.Removed ? null : "old",
            Text = s => s.PasswordHash == GuestPassword.Removed ? "removed" : "new",
        },

        // Earlier versions stored tabs that the validation replaces by blanks.
        new("userData", "user data", s => s.UserData?.Replace('\t', ' '),
            (s, r) => string.IsNullOrWhiteSpace(r.UserData) ? s : s with { UserData = UserData.Check(r.UserData) },
            (s, r) => r with { UserData = s.UserData }) { IsFixed = true },
    ];

    /// <summary>A node without this feature would drop the setting from the record.</summary>
    public Feature? Needs { get; private init; }

    /// <summary>Whether only a new VM can get the setting.</summary>
    public bool IsFixed { get; private init; }

    private Func<VmSpec, string?> Text { get; init; } = spec => $"{Value(spec)}";

    private Func<VmSpec, string?>? OldText { get; init; }

    /// <summary>Returns the settings after a request. A new VM begins with <see cref="VmSpec.Default"/>.</summary>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static VmSpec Wanted(VmSpec present, CreateVmRequest request) => All.Aggregate(present, (spec, row) => row.Read(spec, request));

    public static CreateVmRequest RequestFor(string name, VmSpec spec) =>
        All.Aggregate(new CreateVmRequest { Name = name }, (request, row) => row.Write(spec, request));

    /// <summary>Returns the settings that get a new value, other than none.</summary>
    public static IEnumerable<VmSetting> Added(VmSpec before, VmSpec after) =>
        All.Where(row => row.Value(after) is { } value && !value.Equals(row.Value(before)));

    /// <param name="present">Its values need nothing, so that a VM that has them can still be changed.</param>
    public static IEnumerable<Feature> FeaturesFor(VmSpec wanted, VmSpec? present = null) =>
        Added(present ?? VmSpec.Default, wanted).Select(row => row.Needs).OfType<Feature>();

    /// <summary>Checks a request before it is forwarded. An older node would only say that it cannot read the JSON.</summary>
    /// <exception cref="RefusedException">FailedPrecondition.</exception>
    public static void CheckKnown(CreateVmRequest request, NodeId node, CatalogSnapshot now)
    {
        foreach (VmSetting row in All)
        {
            if (row.Needs is { } feature && VmField.Find(row.Field)?.TextIn(request) is not null)
            {
                now.Require(feature, on: node);
            }
        }
    }

    public ChangedValue? ChangeOf(VmSpec before, VmSpec after) =>
        Equals(Value(before), Value(after)) ? null : new ChangedValue(Title, (OldText ?? Text)(before), Text(after));

    private static int? CheckShutdown(int seconds) => seconds switch
    {
        StopVmRequest.UsualSeconds => null,
        >= 1 and <= StopVmRequest.LongestSeconds => seconds,
        _ => throw Errors.Invalid(
            $"shutdownTimeoutSeconds must be 1 to {StopVmRequest.LongestSeconds} seconds, not {seconds}",
            "systemd ends the shutdown of a host after 30 minutes"),
    };

    private static string? CheckApart(string name) =>
        string.IsNullOrWhiteSpace(name) ? null : ObjectName.CheckNew(name, "apart").ToLowerInvariant();

    private static int? RevisionOf(VmSpec spec) => spec.SshKeysRevision == 0 ? null : spec.SshKeysRevision;

    private static string KeysOf(VmSpec spec) => spec is { SshKeys.IsEmpty: true, UserData: not null }
        ? "those of the user data"
        : FactText.Shortened(string.Join(", ", spec.SshKeys.Select(NameOf))) ?? "";

    /// <summary>Returns the comment of a key, which usually names its owner.</summary>
    private static string NameOf(string key) => key
        .Split(' ', '\t').SkipWhile(word => !word.StartsWith("AAAA", StringComparison.Ordinal)).ToArray() switch
    {
        [_, _, ..] words => string.Join(' ', words.Skip(1)),
        _ => "…" + string.Concat(key.TakeLast(KeyEnd)),
    };
}

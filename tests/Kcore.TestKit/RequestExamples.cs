using Kcore.Contracts;

namespace Kcore.TestKit;

/// <summary>The examples with which the tests of the daemon, of manifests and of the provider check that no member is forgotten.</summary>
public static class RequestExamples
{
    private const string Offsite = "'copyTo': 'sftp:far:/srv'";

    public static MemberExamples<CreateGroupRequest> Group { get; } = new(
        ApiJson.Default.CreateGroupRequest,
        "'name': 'db'",
        "'name': 'web'", "'members': ['db-*']", "'allow': ['web:5432']", "'allow': []", "'outgoing': ['any:53/udp']", "'outgoing': []");

    public static MemberExamples<CreateBackupRequest> Schedule { get; } = new(
        ApiJson.Default.CreateBackupRequest,
        "'name': 'nightly', 'to': '/mnt/backup'",
        "'name': 'often'", "'to': 'nfs://nas/backup'", "'sharePassword': 'secret', 'to': 'smb://me@nas/backup'", "'at': '02:30,14:30'",
        "'timeZone': 'Asia/Tokyo'", "'nodes': ['node-b', 'node-a']", "'vms': ['db']", "'keepDaily': 7", "'keepWeekly': 4",
        "'keepMonthly': 6", "'keepLast': 3", "'limit': '100M'", "'check': true", "'boot': true", Offsite,
        $"'copySecret': 'secret', {Offsite}", $"'copyKeepDays': 30, {Offsite}");

    public static MemberExamples<CreateAlertRequest> Alert { get; } = new(
        ApiJson.Default.CreateAlertRequest,
        "'name': 'ops', 'to': 'https://chat.example.org/hook'",
        "'name': 'phone'", "'to': 'mailto:ops@example.org'", "'heartbeat': 'https://ping.example.org/abc'", "'plain': true",
        "'format': 'slack'");
}

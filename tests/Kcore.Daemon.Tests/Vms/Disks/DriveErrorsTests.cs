using System.Net.Sockets;
using System.Text;
using Kcore.Daemon.Vms.Disks;
using Kcore.Daemon.Vms.Files;
using Kcore.Daemon.Vms.Monitors;

namespace Kcore.Daemon.Tests.Vms.Disks;

public sealed class DriveErrorsTests
{
    [Theory]
    [InlineData("Input/output error", true)]
    [InlineData("No data available", true)]
    [InlineData("Read-only file system", true)]
    [InlineData("No space left on device", false)]
    [InlineData("Disk quota exceeded", false)]
    [InlineData("Operation not permitted", false)]
    [InlineData("Invalid argument", false)]
    public void Only_an_error_of_the_drive_is_a_failed_request(string reason, bool isFault)
    {
        FailedRequest? found = RequestOf($$"""{"device": "", "node-name": "disk0", "reason": "{{reason}}", "operation": "read"}""");

        Assert.Equal(isFault ? new FailedRequest("disk0", IsRead: true, reason) : null, found);
        Assert.Equal(isFault, DriveErrors.IsNamedIn($"a disk was not transferred: {reason}"));
    }

    [Theory]
    [InlineData("null")]
    [InlineData("[]")]
    [InlineData("{}")]
    [InlineData("""{"reason": 5}""")]
    public void A_malformed_event_is_ignored(string data) => Assert.Null(RequestOf(data));

    [Fact]
    public void A_fault_is_found_behind_other_exceptions_and_a_full_disk_or_a_socket_is_none()
    {
        Assert.Equal("Input/output error", DriveErrors.FaultIn(new IOException("not replicated", new IOException("read", 5))));
        Assert.Null(DriveErrors.FaultIn(new IOException("write", DiskSpace.NoSpace)));
        Assert.Null(DriveErrors.FaultIn(new IOException("receive", new SocketException((int)SocketError.TimedOut))));
    }

    private static FailedRequest? RequestOf(string data) =>
        FailedRequest.Of((QmpMessage.Event)QmpMessage.Parse(
            Encoding.UTF8.GetBytes($$"""{"event": "BLOCK_IO_ERROR", "data": {{data}}}""")));
}

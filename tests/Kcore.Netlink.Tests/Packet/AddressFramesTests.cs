using System.Net;
using System.Net.NetworkInformation;
using Kcore.Netlink.Packet;

namespace Kcore.Netlink.Tests.Packet;

public sealed class AddressFramesTests
{
    [Fact]
    public void The_requested_address_is_found_after_any_options_and_a_cut_frame_names_that_of_the_client()
    {
        byte[] client = [10, 0, 0, 5], head = [.. new byte[12], 8, 0, 0x45, .. new byte[8], 17, .. new byte[10], 0, 68, 0, 67];
        for (int seed = 0; seed < 500; seed++)
        {
            var random = new Random(seed);
            byte[] requested = Bytes(4);
            IEnumerable<byte> options = Enumerable.Range(0, random.Next(8)).Select(_ => Bytes(random.Next(20)))
                .SelectMany(value => (byte[])[(byte)random.Next(51, 255), (byte)value.Length, .. value, .. new byte[random.Next(3)]]);
            byte[] frame = [.. head, .. Bytes(16), .. client, .. Bytes(224), .. options, 50, 4, .. requested];
            int cut = random.Next(frame.Length);

            Assert.Equal(new AddressClaim(new IPAddress(requested), IsInUse: false), AddressFrames.Read(frame));
            Assert.Equal(cut < 282 ? null : new IPAddress(client), AddressFrames.Read(frame.AsSpan(0, cut))?.Address);

            byte[] Bytes(int count) => [.. Enumerable.Range(0, count).Select(_ => (byte)random.Next(256))];
        }
    }

    [Fact]
    public void Duplicate_address_detection_only_asks_for_its_target()
    {
        var mac = PhysicalAddress.Parse("525400000001");
        byte[] frame = Assert.Single(AddressFrames.Questions(mac, mac, IPAddress.Parse("fd00::5")));
        frame.AsSpan(22, 16).Clear();

        Assert.Equal(new AddressClaim(IPAddress.Parse("fd00::5"), IsInUse: false), AddressFrames.Read(frame));
    }
}

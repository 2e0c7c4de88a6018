using Kcore.Netlink.Nftables;

namespace Kcore.Netlink.Tests.Nftables;

public sealed class NftTraceTests
{
    [Fact]
    public void Random_messages_are_read_back_and_a_missing_line_is_noticed()
    {
        for (int seed = 0; seed < 200; seed++)
        {
            Random random = new(seed);
            (string on, string off) = seed % 2 == 0 ? ("\e[1;31m", "\e[0m") : ("", "");
            List<byte> payload = [];
            List<string> words = [];
            for (int count = random.Next(1, 20); count > 0; count--)
            {
                byte[] word = new byte[4];
                random.NextBytes(word);
                int length = word[0] | (word[1] << 8), type = word[2] | (word[3] << 8);
                string flags = $"{((type & 0x8000) == 0 ? '-' : 'N')}{((type & 0x4000) == 0 ? '-' : 'B')}";
                payload.AddRange(word);
                words.Add(random.Next(2) == 0
                    ? $"| {word[0]:x2} {word[1]:x2} {word[2]:x2} {word[3]:x2}  |\t|      data      |\t | - |"
                    : $"|{on}{length:d5}{off}|{on}{flags}{off}|{on}{type & 0x3fff:d5}{off}|\t|len |flags| type|");
            }

            // A query precedes the batch.
            string start = Header(2576, 0) + Header(16, 0) + Header(2566, payload.Count);
            NftTrace.Message message = Assert.Single(NftTrace.Read(start + string.Join('\n', words)));
            Assert.Equal(2566, message.Type);
            Assert.Equal(payload, message.Payload);

            words.RemoveAt(random.Next(words.Count));
            Assert.Equal(Errno.EBADMSG, Assert.Throws<NetlinkException>(() => NftTrace.Read(start + string.Join('\n', words))).Errno);
        }
    }

    [Fact]
    public void Queries_alone_are_no_transaction() => Assert.False(new NftablesBatch().AddTrace(Header(2576, 0)));

    [Fact]
    public void An_unknown_kind_of_message_is_refused() => Assert.Throws<NetlinkException>(() => NftTrace.Read(Header(16, 0) + Header(2600, 0)));

    private static string Header(int type, int bytes) =>
        $"----------------\t------------------\n|  {16 + bytes:d10}  |\t| message length |\n| {type:d5} | R--- |\t|  type | flags  |\n"
        + "|  0000000001  |\t| sequence number|\n|  0000000000  |\t|     port ID    |\n----------------\t------------------\n";
}

using System.Buffers.Binary;
using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Route;

// Traffic control (linux/rtnetlink.h, linux/pkt_cls.h, linux/tc_act).
public sealed partial class RouteBatch
{
    internal const ushort NewQueue = 36, NewFilter = 44, DelFilter = 45, NewAction = 48;

    /// <summary>TCA_KIND and TCA_OPTIONS. An action has the same numbers for its kind and its options.</summary>
    internal const ushort TcKind = 1, TcOptions = 2;

    /// <summary>The handle and the parent of the queueing discipline clsact, and the parents of its filters.</summary>
    internal const uint HooksHandle = 0xffff_0000, HooksParent = 0xffff_fff1, Incoming = 0xffff_fff2, Outgoing = 0xffff_fff3;

    /// <summary>The priority of the filter, which is the mark of Kcore, and ETH_P_IP in network byte order.</summary>
    private const uint ChecksumFilter = (KcoreMark.LinkGroup << 16) | 0x0008;

    /// <summary>The same with ETH_P_ALL.</summary>
    private const uint RedirectFilter = (KcoreMark.LinkGroup << 16) | 0x0300;

    /// <summary>The size of <c>struct tc_u32_key</c>.</summary>
    private const int KeyBytes = 16;

    /// <summary>
    /// Asks for the action csum without its parameters, which creates nothing. Fails with EINVAL if the kernel has this action (net/sched/act_csum.c), and
    /// with another error if not.
    /// </summary>
    public int ProbeChecksumAction() => Add("look for the action csum", 0, NewAction, CreateNew, (ref writer) =>
    {
        // struct tcamsg, TCA_ACT_TAB, and the first action in it.
        writer.Take(4);
        NestToken list = writer.BeginNested(1, marked: false);
        NestToken action = writer.BeginNested(1, marked: false);
        writer.PutString(TcKind, "csum");
        writer.EndNested(action);
        writer.EndNested(list);
    });

    /// <summary>
    /// Lets a link have filters (<c>tc qdisc add … clsact</c>). The link drops outgoing packets for a moment. Fails with EEXIST if it can have filters
    /// already.
    /// </summary>
    public int AddFilterHooks(int linkIndex)
    {
        CheckIndex(linkIndex);
        return Add("add the queueing discipline clsact", linkIndex, NewQueue, CreateNew, (ref writer) =>
        {
            PutTcBody(ref writer, linkIndex, HooksHandle, HooksParent, 0);
            writer.PutString(TcKind, "clsact");
        });
    }

    /// <summary>
    /// Completes the UDP checksum of the answers of a DHCP server that leave through a link. Needs <see cref="AddFilterHooks"/>. Fails with ENOENT if the
    /// kernel lacks the classifier u32 or the action csum.
    /// </summary>
    public int AddDhcpChecksum(int linkIndex)
    {
        CheckIndex(linkIndex);
        return Add("add the filter for DHCP checksums", linkIndex, NewFilter, CreateNew, (ref writer) =>
        {
            PutTcBody(ref writer, linkIndex, 0, Outgoing, ChecksumFilter);

            // struct tc_csum: index, capabilities, verdict (0 lets the packet pass), two counts, and TCA_CSUM_UPDATE_FLAG_UDP.
            PutFilter(ref writer, "csum", parametersType: 1, [.. new byte[20], 16, 0, 0, 0],
            [
                0, 0xff, 0, 0, 0, 17, 0, 0, 8, 0, 0, 0, 0, 0, 0, 0, // The protocol is UDP.
                0xff, 0xff, 0xff, 0xff, 0, 67, 0, 68, 20, 0, 0, 0, 0, 0, 0, 0, // The source port is 67, and the destination port is 68.
            ]);
        });
    }

    /// <summary>
    /// Makes all frames that a link receives arrive at another one. Needs <see cref="AddFilterHooks"/>. Fails with ENOENT if the kernel
    /// lacks the classifier u32 or the action mirred.
    /// </summary>
    public int AddRedirect(int linkIndex, int targetIndex)
    {
        // TC_ACT_STOLEN and TCA_INGRESS_REDIR.
        const int Stolen = 4, ToIngress = 3;
        CheckIndex(linkIndex);
        return Add("add a filter that redirects frames", linkIndex, NewFilter, CreateNew, (ref writer) =>
        {
            PutTcBody(ref writer, linkIndex, 0, Incoming, RedirectFilter);

            // struct tc_mirred: index, capabilities, verdict, two counts, the kind of redirection, and its target.
            int[] parameters = [0, 0, Stolen, 0, 0, ToIngress, targetIndex];
            PutFilter(ref writer, "mirred", parametersType: 2, [.. parameters.SelectMany(BitConverter.GetBytes)], new byte[KeyBytes]);
        });
    }

    /// <summary>Reverses <see cref="AddDhcpChecksum"/>. Fails if the link has no such filter.</summary>
    public int DeleteDhcpChecksum(int linkIndex)
    {
        CheckIndex(linkIndex);
        return Add("delete the filter for DHCP checksums", linkIndex, DelFilter, 0, (ref writer) =>
            PutTcBody(ref writer, linkIndex, 0, Outgoing, ChecksumFilter));
    }

    /// <summary>Writes a filter of the classifier u32 with one action.</summary>
    /// <param name="keys">Each has a mask, a value, its offset in the IP packet, and a mask for the offset. All must match.</param>
    private static void PutFilter(ref MessageWriter writer, string kind, ushort parametersType, byte[] parameters, byte[] keys)
    {
        const ushort selector = 5, actions = 7, firstAction = 1;
        writer.PutString(TcKind, "u32");
        NestToken options = writer.BeginNested(TcOptions, marked: false);
        NestToken list = writer.BeginNested(actions, marked: false);
        NestToken action = writer.BeginNested(firstAction, marked: false);
        writer.PutString(TcKind, kind);
        NestToken own = writer.BeginNested(TcOptions);
        writer.Put(parametersType, parameters);
        writer.EndNested(own);
        writer.EndNested(action);
        writer.EndNested(list);

        // struct tc_u32_sel with TC_U32_TERMINAL.
        writer.Put(selector, [1, 0, (byte)(keys.Length / KeyBytes), .. new byte[13], .. keys]);
        writer.EndNested(options);
    }

    /// <summary><c>struct tcmsg</c>: family and padding, index, handle, parent, info.</summary>
    internal static void PutTcBody(ref MessageWriter writer, int linkIndex, uint handle, uint parent, uint info)
    {
        Span<byte> body = writer.Take(20);
        BinaryPrimitives.WriteInt32LittleEndian(body[4..], linkIndex);
        BinaryPrimitives.WriteUInt32LittleEndian(body[8..], handle);
        BinaryPrimitives.WriteUInt32LittleEndian(body[12..], parent);
        BinaryPrimitives.WriteUInt32LittleEndian(body[16..], info);
    }
}

using Kcore.Netlink.Messages;

namespace Kcore.Netlink.Route;

public sealed partial class RouteBatch
{
    /// <summary>Adds a routing rule. Fails with EEXIST if an identical rule exists.</summary>
    public int AddRule(RuleInfo rule) => PutRule("add", Nlm.NewRule, CreateNew, rule);

    /// <summary>Deletes a routing rule. Fails with ENOENT if it does not exist.</summary>
    public int DeleteRule(RuleInfo rule) => PutRule("delete", Nlm.DelRule, 0, rule);

    private int PutRule(string verb, ushort type, ushort flags, RuleInfo rule) =>
        Add($"{verb} the rule {rule.Priority} for {rule.Incoming ?? rule.Source?.ToString() ?? "all"}", 0, type, flags, (ref writer) =>
        {
            // struct fib_rule_hdr: family, dst_len, src_len, tos, table, two reserved, action, flags.
            Span<byte> body = writer.Take(Fra.BodyBytes);
            body[0] = rule.AddressFamily;
            body[7] = rule.Action;
            if (rule.Destination is not null)
            {
                body[1] = (byte)rule.Destination.Value.PrefixLength;
            }

            if (rule.Source is { } source)
            {
                body[2] = rule.AddressBits;
                writer.PutAddress(Fra.Source, source);
            }

            if (rule.Destination is not null)
            {
                writer.PutAddress(Fra.Destination, rule.Destination.Value.BaseAddress);
            }

            if (rule.Goto is not null)
            {
                writer.PutUInt32(Fra.Target, rule.Goto.Value);
            }

            if (rule.Incoming is { } device)
            {
                writer.PutString(Fra.Incoming, device);
            }

            writer.PutUInt32(Fra.Priority, rule.Priority);
            writer.PutUInt32(Fra.Table, rule.Table);

            // Mark the rule as created by the kernel, because systemd-networkd deletes all other foreign rules when it starts.
            writer.PutByte(Fra.Protocol, RouteSpec.KernelProtocol);
        });
}

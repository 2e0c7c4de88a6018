using System.Collections.Immutable;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Gossip;
using Kcore.Gossip.Wire.Sealing;

namespace Kcore.Daemon.Tests.Cluster.Trust;

/// <summary>
/// Clusters that remove nodes, also several at once, while nodes crash, networks split and operators rotate the key. Each action is one
/// step of one node, so a fault can come between any two. A removed host never learns of its removal, and keeps asking for the key.
/// </summary>
public sealed class KeyChangeSimulationTests
{
    private const int Seeds = 300, Steps = 1_500, StepsToSettle = 100_000;

    [Fact]
    public void No_removed_host_gets_a_later_key_and_no_remaining_node_is_locked_out()
    {
        (int returns, int doubles) = (0, 0);
        for (int seed = 1; seed <= Seeds; seed++)
        {
            var cluster = new SimulatedKeys(seed);
            for (int step = 0; step < Steps; step++)
            {
                cluster.Disturb();
                cluster.Act();
            }

            cluster.Settle();
            (returns, doubles) = (returns + cluster.Returns, doubles + cluster.RemovalsDuringChange);
        }

        Assert.True(returns > Seeds / 10 && doubles > Seeds / 10, $"{returns} returns, {doubles} removals during a change");
    }

    private sealed class Node(NodeId id, RingContent keys)
    {
        public NodeId Id => id;

        public RingContent Keys { get; private set; } = keys;

        public long Version { get; private set; }

        /// <summary>The ids of all keys that it has ever had.</summary>
        public HashSet<uint> Seen { get; } = [keys.Active];

        /// <summary>How many of the removals it has received.</summary>
        public int Removals { get; set; }

        public bool IsOn { get; set; } = true;

        public int Side { get; set; }

        public HashSet<NodeId> Alive { get; } = [];

        public Dictionary<NodeId, (long Version, KeyHolding Holding)> Known { get; } = [];

        public Dictionary<NodeId, KeyHolding> Stated => Known.ToDictionary(known => known.Key, known => known.Value.Holding);

        public KeyQuestion Question => new(Id, "", KeyOf(Id), default);

        public static PublicNodeKey KeyOf(NodeId node) => new(node.Value, 1);

        public void Change(RingContent next)
        {
            (Keys, Version) = (next, Version + 1);
            Seen.UnionWith(next.Keys.Select(key => key.Name.Id));
        }

        public override string ToString() =>
            $"{Id.Value}: {string.Join(' ', Keys.Keys.Select(k => $"{(k == Keys.ActiveKey ? "*" : "")}{k.Generation}/{k.Name.Text}"))}";
    }

    private sealed class SimulatedKeys
    {
        private static readonly ClusterRef Cluster = new(7, 1);

        private readonly int _seed;
        private readonly Random _random;
        private readonly Node[] _nodes;
        private readonly List<NodeId> _removed = [];
        private Node? _leader;

        public SimulatedKeys(int seed)
        {
            (_seed, _random) = (seed, new Random(seed));
            var first = new RingContent([NewKey(0, after: null)], 0);
            first = first with { Active = first.Keys[0].Name.Id };
            _nodes = [.. Enumerable.Range(1, 4 + (seed % 4)).Select(i => new Node(new NodeId((uint)i), first))];
            Array.ForEach(_nodes, node => node.Alive.UnionWith(_nodes.Where(other => other != node).Select(other => other.Id)));
        }

        /// <summary>How often a node has got the key from a member that it did not hear.</summary>
        public int Returns { get; private set; }

        public int RemovalsDuringChange { get; private set; }

        private Node[] Remaining => [.. _nodes.Where(node => !_removed.Contains(node.Id))];

        public void Disturb()
        {
            Node node = AnyNode();
            switch (_random.Next(300))
            {
                case 0 or 1:
                    node.IsOn = false;
                    node.Alive.Clear();
                    break;
                case < 8:
                    node.IsOn = true;
                    break;
                case 8:
                    Array.ForEach(_nodes, one => one.Side = _random.Next(2));
                    break;
                case < 12:
                    Array.ForEach(_nodes, one => one.Side = 0);
                    break;
                case 12:
                    Remove(node);
                    Remove(_random.Next(2) == 0 ? node : AnyNode());
                    break;
                case 13:
                    Rotate(node);
                    break;
                case 14:
                    _leader = null;
                    break;
            }
        }

        public void Act()
        {
            (Node node, Node other) = (AnyNode(), AnyNode());
            if (!node.IsOn)
            {
                return;
            }

            switch (_random.Next(10))
            {
                case 0:
                    Lead(node);
                    break;
                case 1 or 2:
                    node.Alive.Clear();
                    node.Alive.UnionWith(_nodes.Where(one => Hears(node, one) && Hears(one, node)).Select(one => one.Id));
                    break;
                case 3:
                    Ask(node, other);
                    break;
                case < 7:
                    Tell(node, other);
                    break;
                default:
                    Step(node);
                    break;
            }

            int removal = _removed.IndexOf(node.Id);
            bool hasLaterKey = removal >= 0 && node.Keys.Keys.Any(key => RosterOf(_removed.Count).RankOf(key) >= removal);
            Assert.False(hasLaterKey, $"seed {_seed}: the removed host {node} has a key that follows its removal");
        }

        public void Settle()
        {
            Array.ForEach(_nodes, node => (node.IsOn, node.Side) = (true, 0));
            for (int step = 0; step < StepsToSettle && !IsSettled(); step++)
            {
                Act();
            }

            Assert.True(IsSettled(), $"seed {_seed}: the remaining nodes have no common key: {string.Join<Node>("; ", Remaining)}");
            uint key = Remaining[0].Keys.Active;
            Assert.DoesNotContain(_nodes.Except(Remaining), removed => removed.Seen.Contains(key));
        }

        private bool IsSettled() => Remaining.All(node =>
            node.Keys.Keys is [var only] && only.Name.Id == Remaining[0].Keys.Active && !RosterOf(_removed.Count).IsExposed(only));

        private Node AnyNode() => _nodes[_random.Next(_nodes.Length)];

        private static bool Reaches(Node from, Node to) => from != to && from.IsOn && to.IsOn && from.Side == to.Side;

        /// <summary>A node encrypts with no key that is newer than its active one.</summary>
        private bool Hears(Node receiver, Node sender) => Reaches(sender, receiver)
            && !_removed.Take(receiver.Removals).Contains(sender.Id)
            && sender.Keys.Keys.Any(key => key.Name <= sender.Keys.ActiveKey.Name && receiver.Keys.Holding.Holds(key.Name.Id));

        private bool HasQuorum(Node node) =>
            Remaining.Contains(node) && node.IsOn && 2 * (1 + Remaining.Count(other => Hears(node, other))) > Remaining.Length;

        private Roster RosterOf(int removals) => new(
            Cluster,
            _nodes.Select(node => node.Id).Except(_removed.Take(removals)).ToImmutableDictionary(id => id, Node.KeyOf),
            [.. _removed.Take(removals)]);

        private Roster RosterOf(Node node) => RosterOf(node.Removals) with { Leads = node == _leader && Remaining.Contains(node) };

        /// <summary>A leader without a quorum notices that late, and the catalog of a new one is behind its log.</summary>
        private void Lead(Node node)
        {
            if (node == _leader && HasQuorum(node))
            {
                node.Removals = _removed.Count;
            }
            else if ((_leader is null || !HasQuorum(_leader)) && HasQuorum(node))
            {
                _leader = node;
            }
        }

        private void Remove(Node node)
        {
            if (_leader is not null && HasQuorum(_leader) && Remaining.Length > 2 && !_removed.Contains(node.Id))
            {
                RemovalsDuringChange += _leader.Keys.Keys.Any(RosterOf(_removed.Count).IsExposed) ? 1 : 0;
                _removed.Add(node.Id);
            }
        }

        private void Rotate(Node node)
        {
            Roster roster = RosterOf(node);
            if (node.IsOn && node.Keys.Keys.Length == 1 && !roster.IsBehind(node.Keys.NewestKey))
            {
                node.Change(node.Keys.With(NewKey(KeyRotation.NextGeneration(node.Keys.Holding, node.Stated), roster.Mark)));
            }
        }

        private void Tell(Node from, Node to)
        {
            if (!Hears(to, from))
            {
                return;
            }

            // A host that learned of its own removal would delete its keys.
            int own = _removed.IndexOf(to.Id);
            to.Removals = Math.Max(to.Removals, own < 0 ? from.Removals : Math.Min(from.Removals, own));
            KeyValuePair<NodeId, (long, KeyHolding)> ofSender = new(from.Id, (from.Version, from.Keys.Holding));
            foreach ((NodeId about, (long Version, KeyHolding Holding) news) in from.Known.Append(ofSender))
            {
                if (about != to.Id && (!to.Known.TryGetValue(about, out (long Version, KeyHolding) known) || known.Version < news.Version))
                {
                    to.Known[about] = news;
                }
            }
        }

        private KeyAnswer AnswerOf(Node member, Node asking)
        {
            Roster roster = RosterOf(member);
            return roster.Answer(roster.Judge(asking.Question), "", member.Keys);
        }

        private void Ask(Node node, Node silent)
        {
            Roster roster = RosterOf(node);
            if (!Reaches(node, silent) || node.Alive.Contains(silent.Id) || !roster.Keys.ContainsKey(silent.Id))
            {
                return;
            }

            KeyAnswer answer = AnswerOf(silent, node);
            RingContent next = answer.Keys.IsEmpty ? node.Keys : KeyAdoption.FromMember(node.Keys, answer.Keys, roster);
            if (!ReferenceEquals(next, node.Keys))
            {
                Returns++;
                node.Change(next);
            }
        }

        private void Step(Node node)
        {
            RingContent own = node.Keys;
            switch (KeyRotation.Next(own, RosterOf(node), node.Alive, node.Stated))
            {
                case KeyStep.Replace replace:
                    node.Change(own.Without(replace.Drop).With(NewKey(replace.Generation, replace.After)));
                    break;
                case KeyStep.Fetch fetch:
                    RingKey? key = _nodes.Where(holder => fetch.From.Contains(holder.Id) && Reaches(node, holder))
                        .Where(holder => holder.Keys.Keys.Any(k => own.Holding.Holds(k.Name.Id)))
                        .SelectMany(holder => AnswerOf(holder, node).Keys).FirstOrDefault(k => k.Name == fetch.Key);
                    node.Change(key is null ? own : own.Without(fetch.Drop).With(key));
                    break;
                case KeyStep.Use use:
                    node.Change(own with { Active = use.Key.Id });
                    break;
                case KeyStep.Retire when own.SpansRemoval || _random.Next(10) == 0:
                    node.Change(own with { Keys = [own.ActiveKey] });
                    break;
            }
        }

        private RingKey NewKey(uint generation, RemovalMark? after)
        {
            byte[] bytes = new byte[ClusterSecret.Size];
            _random.NextBytes(bytes);
            return new RingKey(generation, new ClusterSecret(bytes), TimeSpan.Zero, null) { After = after };
        }
    }
}

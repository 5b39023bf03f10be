import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.StringJoiner;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.coordinator.group.api.assignor.*;
import org.apache.kafka.coordinator.group.assignor.RangeAssignor;
import org.apache.kafka.coordinator.group.assignor.UniformAssignor;
import org.apache.kafka.coordinator.group.modern.Assignment;
import org.apache.kafka.coordinator.group.modern.GroupSpecImpl;
import org.apache.kafka.coordinator.group.modern.MemberSubscriptionAndAssignmentImpl;

/**
 * Runs an assignor of Kafka's coordinator on (name, counts, then for each member: id, instance id, topics, target), and
 * answers with each member's target. Topics are numbers. Counts and targets are lists of "topic:number".
 */
public class AssignorJudge {
    public static List<String> judge(List<String> input) {
        Map<Uuid, Set<Integer>> counts = pairs(input.get(1));
        Map<String, MemberSubscriptionAndAssignmentImpl> members = new LinkedHashMap<>();
        Map<Uuid, Map<Integer, String>> owners = new HashMap<>();
        Set<Set<Uuid>> subscriptions = new HashSet<>();
        for (int at = 2; at < input.size(); at += 4) {
            String id = input.get(at);
            Optional<String> instance = Optional.of(input.get(at + 1)).filter(each -> !each.isEmpty());
            Set<Uuid> topics = new HashSet<>();
            for (String each : input.get(at + 2).split(" ")) {
                topics.add(topic(each));
            }
            subscriptions.add(topics);
            Map<Uuid, Set<Integer>> target = pairs(input.get(at + 3));
            target.forEach((topic, indexes) -> indexes.forEach(
                index -> owners.computeIfAbsent(topic, key -> new HashMap<>()).put(index, id)));
            members.put(id, new MemberSubscriptionAndAssignmentImpl(Optional.empty(), instance, topics, new Assignment(target)));
        }
        SubscriptionType type = subscriptions.size() == 1 ? SubscriptionType.HOMOGENEOUS : SubscriptionType.HETEROGENEOUS;
        PartitionAssignor assignor = input.get(0).equals("range") ? new RangeAssignor() : new UniformAssignor();
        GroupAssignment result = assignor.assign(new GroupSpecImpl(members, type, owners), new SubscribedTopicDescriber() {
            public int numPartitions(Uuid topic) {
                return counts.get(topic).iterator().next();
            }

            public Set<String> racksForPartition(Uuid topic, int index) {
                return Set.of();
            }
        });
        List<String> targets = new ArrayList<>();
        for (String id : members.keySet()) {
            StringJoiner target = new StringJoiner(" ");
            result.members().get(id).partitions().forEach(
                (topic, indexes) -> indexes.forEach(index -> target.add(topic.getLeastSignificantBits() + ":" + index)));
            targets.add(target.toString());
        }
        return targets;
    }

    private static Uuid topic(String number) {
        return new Uuid(0, Long.parseLong(number));
    }

    private static Map<Uuid, Set<Integer>> pairs(String text) {
        Map<Uuid, Set<Integer>> found = new HashMap<>();
        for (String pair : text.isEmpty() ? new String[0] : text.split(" ")) {
            String[] halves = pair.split(":");
            found.computeIfAbsent(topic(halves[0]), key -> new HashSet<>()).add(Integer.parseInt(halves[1]));
        }
        return found;
    }
}

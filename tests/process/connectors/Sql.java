import org.apache.flink.table.api.EnvironmentSettings;
import org.apache.flink.table.api.TableEnvironment;

/** Runs a script as Flink's SQL client would, in an embedded cluster. The last statement runs until the process is killed. */
public class Sql {
    public static void main(String[] arguments) throws Exception {
        TableEnvironment tables = TableEnvironment.create(EnvironmentSettings.inStreamingMode());
        tables.getConfig().set("rest.bind-address", "127.0.0.1");
        for (String statement : arguments[0].strip().split(";")) {
            if (statement.strip().startsWith("set ")) {
                String[] parts = statement.split("'");
                tables.getConfig().set(parts[1], parts[3]);
            } else {
                tables.executeSql(statement).await();
            }
        }
    }
}

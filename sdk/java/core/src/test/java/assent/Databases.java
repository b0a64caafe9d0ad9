package assent;

import com.zaxxer.hikari.HikariDataSource;
import java.net.URI;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.Map;
import javax.sql.DataSource;
import org.mariadb.jdbc.MariaDbDataSource;
import org.postgresql.ds.PGSimpleDataSource;

/** Connects to a URL such as {@code postgres://user:password@127.0.0.1:5432/bank}. */
public final class Databases {
  private static final Map<String, DataSource> POOLS = new HashMap<>();

  private Databases() {}

  public static DataSource at(String text) throws SQLException {
    URI url = URI.create(text);
    String[] user = url.getUserInfo().split(":");
    String rest =
        "://"
            + url.getHost()
            + ":"
            + url.getPort()
            + url.getPath()
            + "?user="
            + user[0]
            + "&password="
            + user[1];
    if (url.getScheme().equals("mysql")) {
      return new MariaDbDataSource("jdbc:mariadb" + rest);
    }
    PGSimpleDataSource source = new PGSimpleDataSource();
    source.setUrl("jdbc:postgresql" + rest);
    return source;
  }

  /** As applications connect. All callers with one URL share a pool, which is never closed. */
  public static synchronized DataSource poolAt(String url) throws SQLException {
    if (!POOLS.containsKey(url)) {
      HikariDataSource pool = new HikariDataSource();
      pool.setDataSource(at(url));
      pool.setMinimumIdle(0);
      pool.setMaximumPoolSize(50);
      POOLS.put(url, pool);
    }
    return POOLS.get(url);
  }
}

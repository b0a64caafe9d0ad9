package bank;

import static org.junit.jupiter.api.Assertions.assertFalse;

import assent.handler.Barrier;
import java.net.URI;
import javax.sql.DataSource;
import org.flywaydb.core.Flyway;
import org.junit.jupiter.api.Test;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

class MariadbTest extends BankContract {
  MariadbTest() {
    super("mariadb");
  }

  @Test
  void aUserWhoOwnsOnlyOneDatabaseMigratesTheTable() {
    jdbc.execute("CREATE OR REPLACE DATABASE shop");
    jdbc.execute("CREATE OR REPLACE USER shop IDENTIFIED BY 'shop'");
    jdbc.execute("GRANT ALL ON shop.* TO shop");
    int port = URI.create(System.getenv("ASSENT_TEST_MARIADB")).getPort();
    DataSource shop =
        new DriverManagerDataSource("jdbc:mariadb://127.0.0.1:" + port + "/shop", "shop", "shop");
    Flyway.configure()
        .dataSource(shop)
        .locations("classpath:assent/flyway-own-schema/mariadb")
        .load()
        .migrate();
    assertFalse(Barrier.of(shop).withTable("assent_barrier").checkBack(gid));
  }
}

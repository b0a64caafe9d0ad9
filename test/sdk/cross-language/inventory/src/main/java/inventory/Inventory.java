package inventory;

import assent.RefusalException;
import assent.handler.Call;
import assent.spring.BranchHandler;
import jakarta.persistence.EntityManager;
import jakarta.persistence.LockModeType;
import org.slf4j.LoggerFactory;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.transaction.annotation.Transactional;

/** The stock of the shop, with JPA on MySQL. */
@SpringBootApplication
public class Inventory {
  public record Item(String sku, long quantity) {}

  private final EntityManager entities;

  public Inventory(EntityManager entities) {
    this.entities = entities;
  }

  public static void main(String[] args) {
    SpringApplication.run(Inventory.class, args);
  }

  @BranchHandler("/reserve")
  @Transactional
  public void reserve(Item item, Call call) {
    LoggerFactory.getLogger(Inventory.class).info("serving {}", call.gid());
    Stock stock = lock(item);
    // Writes before it checks, so that the refusal has something to roll back.
    stock.quantity -= item.quantity();
    entities.flush();
    if (stock.quantity < 0) {
      throw new RefusalException("out of stock");
    }
  }

  @BranchHandler("/release")
  @Transactional
  public void release(Item item) {
    lock(item).quantity += item.quantity();
  }

  private Stock lock(Item item) {
    return entities.find(Stock.class, item.sku(), LockModeType.PESSIMISTIC_WRITE);
  }
}

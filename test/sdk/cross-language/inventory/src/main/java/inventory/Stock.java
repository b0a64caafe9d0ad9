package inventory;

import jakarta.persistence.Entity;
import jakarta.persistence.Id;

@Entity
public class Stock {
  @Id String sku;
  long quantity;
}

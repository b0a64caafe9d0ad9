package bank;

import assent.spring.BranchHandler;
import jakarta.persistence.EntityManager;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.stereotype.Component;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.web.servlet.HandlerInterceptor;
import org.springframework.web.servlet.config.annotation.InterceptorRegistry;
import org.springframework.web.servlet.config.annotation.WebMvcConfigurer;

/** Handlers under Spring Boot's default, which gives each request one EntityManager. */
@Component
class OpenInView implements WebMvcConfigurer {
  @Autowired EntityManager entities;
  @Autowired TransactionTemplate transactions;
  @Autowired Bank.Ledger ledger;

  @Override
  public void addInterceptors(InterceptorRegistry registry) {
    registry.addInterceptor(new HandlerInterceptor() {});
    registry.addInterceptor(new Tenants()).addPathPatterns("/view/tenant").order(1);
  }

  /** A shared EntityManager would keep the first balance, and so overwrite the credit. */
  @BranchHandler(value = "/view/debit", barrier = false)
  void debit(Steps.Move move) {
    transactions.execute(status -> entities.find(Bank.Account.class, move.account()));
    ledger.add(move.account(), 50);
    transactions.execute(
        status -> entities.find(Bank.Account.class, move.account()).cents -= move.cents());
  }

  @BranchHandler("/view/tenant")
  String tenant() {
    return (String) entities.getProperties().get("tenant");
  }

  private final class Tenants implements HandlerInterceptor {
    @Override
    public boolean preHandle(
        HttpServletRequest request, HttpServletResponse response, Object handler) {
      entities.setProperty("tenant", "north");
      return true;
    }
  }
}
